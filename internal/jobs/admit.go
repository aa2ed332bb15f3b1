package jobs

import (
	"context"
	"encoding/json"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/notes"
	"github.com/framedb/framedb/internal/lib/jobwire"
)

// memberTimeout is how long a bucket of a set may take to answer before the others are asked.
const memberTimeout = 5 * time.Second

// activeKey names a coordinator. Workers whose tokens or selections allow different objects have one each.
type activeKey struct {
	ID
	scope, selection, version, rowOptions string
	shard                                 jobwire.Shard
}

// joinRequest is a notes.JoinRequest whose definition has been read.
type joinRequest struct {
	notes.JoinRequest
	Definition definition
}

// ServeNotes serves a connection that another Service has dialed for a bucket, and closes it.
func (s *Service) ServeNotes(bucket wire.FrameDBID, peer io.ReadWriteCloser) {
	conn := notes.NewConn(peer)
	defer conn.Close()
	if !s.enter() {
		return
	}
	defer s.work.Done()
	defer context.AfterFunc(s.ctx, conn.Abort)()

	first, err := conn.Receive()
	if err != nil {
		return
	}
	defer s.contain(first.Job, conn.Finish)

	members, err := s.Members(first.Job.Bucket)
	if err == nil && !slices.ContainsFunc(members, func(p *wire.PersistentInstance) bool { return p.ID == bucket }) {
		err = wire.Errorf(wire.CodeUnavailable, "%s is not a bucket of %s", bucket, first.Job.Bucket)
	}

	switch {
	case err != nil:
		err = wire.Errorf(wire.CodeUnavailable, "%s", wire.AsError(err).Message) // the other agent knows better, or soon will
	case first.Kind == notes.Join && first.Join != nil:
		err = s.serveJoin(conn, first, members)
	case first.Kind == notes.Fence:
		s.serveFence(familyID(first.Job.Name, members), first.Version)
		conn.Send(notes.Note{Kind: notes.Activity})
	default:
		conn.Send(notes.Note{Kind: notes.Activity, Activity: s.inspect(first)})
	}
	if err != nil {
		conn.Send(notes.Note{Kind: notes.Error, Error: wire.AsError(err)})
	}
}

// serveJoin returns when the worker has left, or with the reason why it cannot join.
func (s *Service) serveJoin(conn *notes.Conn, first notes.Note, members []*wire.PersistentInstance) error {
	join := &joinRequest{JoinRequest: *first.Join}
	if err := json.Unmarshal(first.Join.Definition, &join.Definition); err != nil {
		return wire.Errorf(wire.CodeUnavailable, "the worker's agent has sent a definition that cannot be read: %v", err)
	}

	c, w, err := s.admit(conn, first, join, members)
	if err != nil {
		return err
	}
	defer c.leave(w)

	for {
		n, err := conn.Receive()
		if err != nil {
			return nil
		}

		if !n.IsForbidden {
			c.report(w, n)
		} else if err := c.reportForbidden(w, n); err != nil {
			return err
		}
	}
}

// admit adds a worker to the job's coordinator, which it starts if there is none.
func (s *Service) admit(conn *notes.Conn, first notes.Note, join *joinRequest, members []*wire.PersistentInstance) (*coordinator, *worker, error) {
	id := first.Job
	family := familyID(id.Name, members)
	admission := s.admissionOf(family)
	admission.Lock()
	defer admission.Unlock()

	scope := scopeOfFolder(first.Scope, join.Definition.Folder)
	key := activeKey{id, scope.String(), selectionKey(join.Definition.JobSelection), join.Definition.Version, join.Definition.RowOptions, join.Definition.Shard}
	live := s.withLiveOwners(members)

	for _, c := range s.coordinatorsOf(id) {
		if c.key != key || !c.definition.isSameWork(&join.Definition) {
			continue
		}

		if err := s.claimParts(id, c.definition, join, live); err != nil {
			return nil, nil, err
		}

		if w := c.join(conn, join); w != nil {
			if (c.hasHadRelatives() || c.hasStoppedWorker()) && !join.Resumed {
				s.claimInAny(id, c.definition, live) // only for the status, which has the last run's selection and stop
			}
			return c, w, nil
		}
	}

	if !join.Resumed {
		for _, member := range live {
			if err := s.checkNoneAmongResults(selection{bucket: s.bucket(member.ID), definition: &join.Definition, scope: scope}); err != nil {
				return nil, nil, err
			}
		}
	}
	if err := s.checkNewRun(id, join, first.Scope, members); err != nil {
		return nil, nil, err
	}
	if err := s.returnToVersion(id, join, members); err != nil {
		return nil, nil, err
	}
	if err := s.inherit(id, &join.Definition, first.Scope, live); err != nil {
		return nil, nil, err
	}
	if err := s.claimInAny(id, join.Definition, live); err != nil {
		return nil, nil, err
	}

	s.supersedeOthers(family, join.Definition.Version)
	return s.startCoordinator(key, scope, members, conn, join)
}

// claimParts prepares the stored definition for a worker that may save parts or checkpoints, if its coordinator has
// begun without.
func (s *Service) claimParts(id ID, running definition, join *joinRequest, members []*wire.PersistentInstance) error {
	wanted := &join.Definition
	bringsParts := wanted.Parts && !running.Parts
	bringsCheckpoints := wanted.hasCheckpoints(wanted.Version) && !running.hasCheckpoints(wanted.Version)
	if !bringsParts && !bringsCheckpoints {
		return nil
	}

	running.Parts = running.Parts || wanted.Parts
	running.addCheckpoints(wanted)
	return s.claimInAny(id, running, members)
}

func (s *Service) admissionOf(family ID) *sync.Mutex {
	return &s.admissions[xxh3.HashString(family.String())%uint64(len(s.admissions))]
}

// withLiveOwners leaves out the buckets of a set whose nodes are down.
func (s *Service) withLiveOwners(members []*wire.PersistentInstance) []*wire.PersistentInstance {
	return slices.DeleteFunc(slices.Clone(members), func(member *wire.PersistentInstance) bool {
		owner := member.Status.Owner
		return len(members) > 1 && owner != s.cfg.Node && !s.cfg.Alive(owner)
	})
}

// inherit checks a worker's definition against those of all buckets, and gives it their superseded
// versions. A bucket that has just joined the set knows none, and would accept any.
func (s *Service) inherit(id ID, wanted *definition, scope Scope, members []*wire.PersistentInstance) error {
	ctx, cancel := context.WithTimeout(s.ctx, memberTimeout)
	defer cancel()

	job, err := s.loadFrom(ctx, id, members)
	switch {
	case isUnknownJob(err):
		return nil
	case isVerdict(err):
		return err
	case err != nil:
		return nil // claimInAny finds out whether any bucket answers
	}

	if err := job.definition.refuses(id, wanted); err != nil {
		return err
	}
	next := job.definition.withVersion(wanted.Version)
	wanted.Former, wanted.FormerFrames = next.Former, next.FormerFrames
	return s.checkNewVersion(s.ctx, job, scope, wanted.Version)
}

// scopeOfFolder returns the scope that a coordinator applies. Only a folder with recordings needs one,
// so that the workers of any other folder share the work, whatever their tokens. Each worker's agent
// still checks each key.
func scopeOfFolder(scope Scope, folder string) Scope {
	folder = jobwire.FirstKey(folder)
	if folder == "" || strings.HasPrefix(folder, "recordings/") {
		return scope
	}
	return Scope{}
}

func (s *Service) coordinatorsOf(id ID) []*coordinator {
	return slices.DeleteFunc(s.coordinators(), func(c *coordinator) bool { return c.key.ID != id })
}

func (s *Service) coordinators() []*coordinator {
	s.mu.Lock()
	defer s.mu.Unlock()

	return slices.Collect(maps.Values(s.active))
}

// checkNewRun refuses a worker before anything is stored for it.
func (s *Service) checkNewRun(id ID, join *joinRequest, scope Scope, members []*wire.PersistentInstance) error {
	wanted := join.Definition.withoutShard() // one shard may be empty
	if join.Follow || join.Resumed || s.followsShard(id, &join.Definition, members) {
		return nil
	}

	var otherCase int64
	for _, member := range members {
		sel := selection{bucket: s.bucket(member.ID), definition: wanted, scope: scopeOfFolder(scope, wanted.Folder), otherCase: new(int64)}
		if s.mayHaveInputs(sel) || s.mayHaveLinkedInputs(sel, join.Caller) {
			return nil
		}
		otherCase += *sel.otherCase
	}
	if key := objects.Key(strings.TrimSuffix(wanted.Folder, "/")); s.hasObject(members, key) {
		return wire.InField("folder", wire.Errorf(wire.CodeNotFound,
			"%q is an object, not a folder: give its folder, and select it with the option include", string(id.Bucket)+"/"+string(key)))
	}
	return s.errNoInputs(id, wanted, scope, members, otherCase)
}

func (s *Service) hasObject(members []*wire.PersistentInstance, key objects.Key) bool {
	ctx, cancel := context.WithTimeout(s.ctx, memberTimeout)
	defer cancel()

	return key != "" && slices.ContainsFunc(members, func(member *wire.PersistentInstance) bool {
		found, _ := s.bucket(member.ID).findAll(ctx, []objects.Key{key})
		return len(found) > 0
	})
}

// mayHaveInputs is also true if the bucket does not answer, or if only the bytes of linked files can tell.
func (s *Service) mayHaveInputs(sel selection) bool {
	ctx, cancel := context.WithTimeout(s.ctx, memberTimeout)
	defer cancel()

	sel.comparison = refuseToCompare()
	for range sel.inputs(ctx) {
		return true
	}
	return false
}

// claimInAny claims the definition in the first bucket that answers. The coordinator does the same
// in each bucket before it lists that.
func (s *Service) claimInAny(id ID, wanted definition, members []*wire.PersistentInstance) (err error) {
	for _, member := range members {
		ctx, cancel := context.WithTimeout(s.ctx, memberTimeout)
		_, err = s.bucket(member.ID).claim(ctx, id, wanted)
		cancel()

		if err == nil || isVerdict(err) {
			return err
		}
	}

	if err == nil {
		return wire.Errorf(wire.CodeUnavailable, "the nodes of %s are down", id.Bucket)
	}
	return wire.Errorf(wire.CodeUnavailable, "%s", wire.AsError(err).Message)
}

// isVerdict reports whether an error is about the job itself, so that waiting cannot help.
func isVerdict(err error) bool {
	return err != nil && !notes.IsPassing(err) && slices.Contains([]string{"name", "version", "folder", "include", "bucket", "rows"}, wire.AsError(err).Field)
}
