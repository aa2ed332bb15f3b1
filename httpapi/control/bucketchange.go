package control

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/lib/units"
	"github.com/framedb/framedb/raftstore/state"
)

// RefuseSet returns an ErrInvalidArgument that lists the members if id is the name of a set of buckets.
func RefuseSet(v *state.View, id wire.FrameDBID) error {
	var names []string
	for _, p := range v.BucketsOf(id) {
		names = append(names, string(p.ID))
	}
	if names == nil {
		return nil
	}

	e := wire.Errorf(wire.CodeInvalidArgument, "%q is a set of buckets, one on each node: name one of %s. %s", id, strings.Join(names, ", "), LocalHint)
	e.Field = "framedb_id"
	return e
}

// BucketsNamed returns the bucket of a name, or the members of a set.
//
// Errors: ErrNotFound, ErrConflict (the instance is not a bucket).
func (s *Service) BucketsNamed(c *gin.Context, name wire.FrameDBID) ([]*wire.PersistentInstance, error) {
	v := s.ViewWith(c.Request.Context(), func(v *state.View) bool { return IsNameTaken(v, name) || len(v.BucketsOf(name)) > 0 })
	if members := v.BucketsOf(name); len(members) > 0 {
		return members, nil
	}

	row, found := v.Persistent(name)
	_, isCluster := v.Cluster(wire.ClusterName(name))
	switch {
	case !found && isCluster:
		return nil, wire.Errorf(wire.CodeNotFound, "%q is a cluster, not a bucket: see framedb cluster info %[1]s", name)
	case !found:
		return nil, wire.Errorf(wire.CodeNotFound, "bucket %q is unknown; framedb bucket list shows the buckets", name)
	case !row.Layout().IsBucket():
		return nil, wire.Errorf(wire.CodeConflict, "persistent instance %q is not a bucket: framedb storage --help lists its commands", name)
	}
	return []*wire.PersistentInstance{row}, nil
}

// BucketOf describes a row that has Bodies.
func BucketOf(p *wire.PersistentInstance) wire.Bucket {
	b := wire.Bucket{PersistentInstance: *p}
	if p.Layout().HasCopies {
		b.Copies = p.Copies
	} else if p.Layout().Kind != wire.FilesInStore || (p.External == nil && p.Replicas.TiKV < 2) {
		b.Copies = 1
	}

	for _, link := range p.Links {
		b.Links = append(b.Links, wire.LinkStatus{Bucket: p.ID, Link: link})
	}
	return b
}

// UpdateBuckets changes a bucket or the members of a set, and waits like CreateStorage.
func (s *Service) UpdateBuckets(c *gin.Context, name wire.FrameDBID, in wire.UpdateBucket) ([]wire.Bucket, error) {
	p, cancel, err := s.WaitContextOf(c)
	if err != nil {
		return nil, err
	}
	defer cancel()

	members, err := s.BucketsNamed(c, name)
	if err != nil {
		return nil, err
	}

	if len(in.Expire) > 0 && members[0].ID == name {
		if err := checkHasOwnRules(members[0]); err != nil {
			return nil, err
		}
	}

	var commands []state.UpdateStorage
	for _, member := range members {
		if member.Status.Phase == wire.PhaseRemoving && member.ID != name {
			continue
		}

		cmd, err := s.planBucketUpdate(c.Request.Context(), member, in, len(members) > 1)
		if err != nil {
			return nil, bucketError(err)
		}
		commands = append(commands, cmd)
	}
	if len(commands) == 0 {
		return nil, wire.Errorf(wire.CodeConflict, "the buckets of %q are being removed", name)
	}

	rows := make([]wire.PersistentInstance, len(commands))
	for i, cmd := range commands {
		if rows[i], err = s.proposeStorage(c, cmd, cmd); err != nil {
			return nil, bucketError(err)
		}
	}
	return s.awaitBuckets(c, p, rows)
}

func (s *Service) planBucketUpdate(
	ctx context.Context, old *wire.PersistentInstance, in wire.UpdateBucket, isOneOfMany bool,
) (state.UpdateStorage, error) {
	update := wire.UpdateStorage{External: in.External, Password: in.Password, Backup: in.Backup, Copies: in.Copies}
	if in.Size != nil || len(in.Expire) > 0 {
		update.Bodies = &wire.UpdateBodies{Expire: in.Expire}
	}
	if in.Size != nil {
		update.Bodies.Size = new(sizeOrNone(*in.Size))
	}

	switch {
	case in.External == nil:
	case old.External == nil:
		return state.UpdateStorage{}, wire.InField("external", wire.Errorf(wire.CodeConflict,
			"bucket %q has a database of FrameDB's own: create another bucket, and copy with framedb object cp", old.ID))
	case in.External.Database != "" && isOneOfMany:
		return state.UpdateStorage{}, errSharedDatabase()
	}
	return s.planStorageUpdate(ctx, old.ID, update)
}

// RemoveBuckets removes a bucket or the members of a set, and waits like RemoveStorage.
func (s *Service) RemoveBuckets(c *gin.Context, name wire.FrameDBID) ([]wire.Bucket, error) {
	p, cancel, err := s.WaitContextOf(c)
	if err != nil {
		return nil, err
	}
	defer cancel()

	keepData, err := s.keepsData(c)
	if err != nil {
		return nil, err
	}

	requested := state.RemoveStorage{ID: name, KeepData: keepData}
	commands, err := s.planBucketRemoval(c, name, keepData)
	if err != nil && !s.IsRepeated(c, requested) {
		return nil, err
	} else if err != nil {
		commands = []state.RemoveStorage{requested}
	}

	var removed []wire.Bucket
	for i, cmd := range commands {
		// The last member stands for its set, whose members a repetition may no longer find.
		as := state.RemoveStorage{ID: cmd.ID, KeepData: keepData}
		if i == len(commands)-1 {
			as = requested
		}

		row, err := s.proposeStorage(c, as, cmd)
		if err != nil {
			return nil, err
		}
		removed = append(removed, BucketOf(&row))
	}

	left := 0
	err = s.await(p, func(v *state.View) bool {
		left = slices.IndexFunc(removed, func(b wire.Bucket) bool {
			now, found := v.Persistent(b.ID)
			return found && now.CreateIndex == b.CreateIndex
		})
		return left < 0
	})
	if err == nil && left >= 0 {
		err = Unremoved(c, "bucket", string(removed[left].ID))
	}
	return removed, err
}

// planBucketRemoval checks all members before the first is removed.
func (s *Service) planBucketRemoval(c *gin.Context, name wire.FrameDBID, keepData bool) ([]state.RemoveStorage, error) {
	members, err := s.BucketsNamed(c, name)
	if err != nil {
		return nil, err
	}
	if members[0].ID != name {
		if err := checkSetUnused(s.cfg.Store.View(), name, members); err != nil {
			return nil, err
		}
	}

	commands := make([]state.RemoveStorage, len(members))
	for i, member := range members {
		if commands[i], err = s.removalOf(member.ID, member, keepData); err != nil {
			return nil, err
		}
	}
	return commands, nil
}

// checkSetUnused keeps the removal of a set from stopping halfway, at a member that the store refuses.
func checkSetUnused(v *state.View, set wire.FrameDBID, members []*wire.PersistentInstance) error {
	isInSet := func(id wire.FrameDBID) bool {
		return id == set || slices.ContainsFunc(members, func(p *wire.PersistentInstance) bool { return p.ID == id })
	}

	for _, in := range v.Ingestions() {
		switch {
		case isInSet(in.Target):
			return wire.Errorf(wire.CodeConflict, "source %q is ingested into %q: give its ingestion another target first", in.Source, in.Target)
		case in.Record != nil && isInSet(in.Record.Instance):
			return wire.Errorf(wire.CodeConflict, "source %q is recorded into %q: %s", in.Source, in.Record.Instance, moveOrStop(string(in.Source)))
		}
	}
	for _, r := range v.RecordedStages() {
		if isInSet(r.Instance) {
			return wire.Errorf(wire.CodeConflict, "the results of a stage are recorded into %q: %s", r.Instance, moveOrStop("--stage "+string(r.Stage)))
		}
	}
	return nil
}

// awaitBuckets returns the newest state of each bucket, and the first error.
func (s *Service) awaitBuckets(c *gin.Context, p waitContext, rows []wire.PersistentInstance) (buckets []wire.Bucket, failure error) {
	for i := range rows {
		row, err := s.awaitStorage(c, p, rows[i])
		buckets, failure = append(buckets, BucketOf(&row)), cmp.Or(failure, err)
	}
	return buckets, failure
}

// sizeOrNone returns "" for the words that mean no limit.
func sizeOrNone(size string) string {
	if size == "none" || size == "0" {
		return ""
	}
	return size
}

// sizeOfBucket spells a size as the store does.
func sizeOfBucket(size string) string { return units.Quantity(sizeOrNone(size)) }

// bucketError names a field as /v1/buckets does.
func bucketError(err error) error {
	if wire.CodeOf(err) == wire.CodeInternal {
		return err
	}
	return web.Respell(err, map[string]string{
		"framedb_id": "name", "bodies.set": "name", "bodies.node": "node", "bodies.store": "store", "bodies.size": "size",
		"bodies.identity": "identity", "bodies.engine": "engine", "bodies.expire": "expire",
	})
}

func errSharedDatabase() error {
	return wire.InField("external.database", wire.Errorf(wire.CodeInvalidArgument, "each bucket of a set needs a database of its own: leave the name out"))
}

// keepDatabase lets the new addresses of a bucket lead to its database, which is not the default one.
func keepDatabase(old *wire.PersistentInstance, in *wire.UpdateStorage) {
	if !old.Layout().IsBucket() || old.External == nil || in.External == nil {
		return
	}

	external := *in.External
	external.Database = cmp.Or(external.Database, old.External.Database)
	in.External = &external
}
