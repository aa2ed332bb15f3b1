package control

import (
	"cmp"
	"crypto/rand"
	"net/http"
	"net/url"
	"slices"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/persistent/buckets/folders"
	"github.com/framedb/framedb/internal/persistent/copies"
	"github.com/framedb/framedb/raftstore/state"
)

// AdoptBucket makes a bucket of a folder below a node's bodies_dir, and waits like CreateStorage.
// A refused request changes nothing.
func (s *Service) AdoptBucket(c *gin.Context, name wire.FrameDBID, in wire.AdoptBucket) (result wire.AdoptedBucket, err error) {
	p, cancel, err := s.WaitContextOf(c)
	if err != nil {
		return result, err
	}
	defer cancel()

	if err := s.checkAdoption(c, name, &in); err != nil {
		return result, err
	}
	adopt := s.adoptThere
	if in.Node == s.cfg.Node {
		adopt = s.adoptHere
	}
	if result, err = adopt(c, name, in); err != nil {
		return result, bucketError(err)
	}

	row, err := s.awaitStorage(c, p, result.Bucket.PersistentInstance)
	if err == nil && in.Rebuild && row.Status.Phase == wire.PhaseReady {
		reported, err := adopt(c, name, wire.AdoptBucket{Node: in.Node, Identity: row.Bodies.Identity}) // it only reads the report
		reported.FormerExpire = result.FormerExpire
		return reported, err
	}

	result.Bucket = BucketOf(&row)
	return result, err
}

// checkAdoption checks what does not depend on the folder, and sets the default node.
func (s *Service) checkAdoption(c *gin.Context, name wire.FrameDBID, in *wire.AdoptBucket) error {
	in.Node = cmp.Or(in.Node, s.cfg.Node)
	if err := web.FirstError(web.Check("node", in.Node), wire.ValidatePassword(in.Password)); err != nil {
		return err
	}

	local, err := isLocal(c)
	switch {
	case err != nil:
		return err
	case s.cfg.Buckets == nil:
		return wire.Errorf(wire.CodeInvalidArgument, "this server has no folders of buckets: ask an agent")
	case in.Node != s.cfg.Node && (local || !s.Alive(in.Node)):
		return wire.InField("node", wire.Errorf(wire.CodeNoLiveNode, "node %q is unknown or down: framedb node list shows the nodes", in.Node))
	}

	return RefuseSet(s.cfg.Store.View(), name)
}

// adoptThere asks the agent that has the folder, and returns when this agent knows the result.
func (s *Service) adoptThere(c *gin.Context, name wire.FrameDBID, in wire.AdoptBucket) (result wire.AdoptedBucket, err error) {
	uri := "/v1/buckets/" + url.PathEscape(string(name)) + "/adopt?local&wait=0s"
	if err := s.forward(c.Request, in.Node, http.MethodPost, uri, in, &result); err != nil {
		return result, err
	}

	s.catchUp(c.Request.Context(), result.Bucket.ModifyIndex)
	return result, nil
}

func (s *Service) adoptHere(c *gin.Context, name wire.FrameDBID, in wire.AdoptBucket) (result wire.AdoptedBucket, err error) {
	// An outdated view would take a bucket from the node that has just adopted it.
	if err := s.cfg.Store.CatchUp(c.Request.Context()); err != nil {
		return result, err
	}

	former, _ := s.cfg.Store.View().Persistent(name)
	folder, err := s.folderToAdopt(name, former, in)
	if err != nil {
		return result, err
	}
	result.Folder = folder.Path()
	if !in.Rebuild {
		result.LastRebuild = folder.LastRebuild()
	}

	if isAdoptedAlready(former, in) && !s.cfg.Buckets.Folders().HasLost(former) {
		result.Bucket = BucketOf(former)
		return result, nil
	}

	cmd, err := s.planAdoption(c, name, former, folder, in)
	if err != nil {
		return result, err
	}
	described := cmd.Spec.ExpiryRules()
	cmd.Spec.Bodies.Expire = adoptedRules(described, former)

	if err := s.cfg.Buckets.Folders().BeginAdoption(folder, former); err != nil {
		return result, err
	}

	row, err := s.proposeStorage(c, state.AdoptBucket{ID: name, Adoption: cmd.Adoption}, cmd)
	if err == nil {
		s.cfg.Buckets.Folders().ClaimFolder(&row)
		result.FormerExpire = missingRules(described, row.ExpiryRules())
	}
	result.Bucket = BucketOf(&row)
	return result, err
}

// folderToAdopt refuses to displace a bucket that may be live. former is nil if the name is free.
func (s *Service) folderToAdopt(name wire.FrameDBID, former *wire.PersistentInstance, in wire.AdoptBucket) (folders.Folder, error) {
	if former == nil {
		return s.cfg.Buckets.Folders().FindFolder(name, in.Identity)
	}

	if former.Status.Phase == wire.PhaseRemoving {
		return folders.Folder{}, wire.Errorf(wire.CodeConflict, "%s is being removed: repeat the command when it is gone", name)
	}
	if err := s.checkLastMember(former, in); err != nil {
		return folders.Folder{}, err
	}
	if kind := former.Layout().Kind; kind == wire.RowsOnly || kind == wire.FilesInStore {
		return folders.Folder{}, wire.InField("name", wire.Errorf(wire.CodeAlreadyExists,
			"%s exists already, and is not a bucket on a node: copy the objects that you need elsewhere, remove it, and adopt the folder then", name))
	}

	folder, err := s.cfg.Buckets.Folders().FindFolder(name, cmp.Or(in.Identity, former.Bodies.Identity))
	if wire.CodeOf(err) == wire.CodeNotFound && in.Identity == "" {
		folder, err = s.cfg.Buckets.Folders().FindFolder(name, "")
	}

	switch node := former.Bodies.Node; {
	case err != nil:
		return folder, err
	case folder.Identity != former.Bodies.Identity:
		return folder, wire.InField("name", wire.Errorf(wire.CodeAlreadyExists, "another bucket has the name %s now, with the identity %s: "+
			"first run framedb bucket remove %[1]s --keep-data, which deletes nothing", name, former.Bodies.Identity))
	case node != s.cfg.Node && s.Alive(node):
		return folder, wire.Errorf(wire.CodeConflict, "bucket %s is live on node %s, so this folder may be outdated. To move the bucket, "+
			"run framedb bucket remove %[1]s --keep-data or stop that agent, copy the folder again, and adopt it then", name, node)
	}
	return folder, nil
}

// checkLastMember refuses to turn a member into a bucket with one copy while the others could still serve.
func (s *Service) checkLastMember(former *wire.PersistentInstance, in wire.AdoptBucket) error {
	for _, m := range former.Members {
		if former.Layout().Kind == wire.FilesOnMembers && m.Node != in.Node && s.Alive(m.Node) {
			return wire.Errorf(wire.CodeConflict, "bucket %s has three copies, and the one on node %s is alive. To replace a damaged copy, run %s --to %s",
				former.ID, m.Node, copies.MoveCommand(former.ID, true, in.Node), in.Node)
		}
	}
	return nil
}

// isAdoptedAlready reports whether a request would change nothing, as when it is repeated.
func isAdoptedAlready(former *wire.PersistentInstance, in wire.AdoptBucket) bool {
	if former == nil || former.Bodies.Node != in.Node || in.Password != "" {
		return false
	}

	keepsSize := in.Size == nil || sizeOfBucket(*in.Size) == former.Bodies.Size
	keepsSet := !in.Single || former.Bodies.Set == ""
	return keepsSize && keepsSet && in.Rebuild == folders.IsBeingRebuilt(former)
}

func (s *Service) planAdoption(c *gin.Context, name wire.FrameDBID, former *wire.PersistentInstance, folder folders.Folder, in wire.AdoptBucket) (cmd state.AdoptBucket, err error) {
	v := s.cfg.Store.View()
	described, err := s.describeAdopted(name, former, folder, in)
	if err != nil {
		return cmd, err
	}

	cmd = state.AdoptBucket{ID: name, Spec: described.Spec, Password: in.Password, Adoption: wire.AdoptionAsIs}
	if plan := cmd.Spec.Backup; plan != nil && s.refusesPath(plan) {
		cmd.Spec.Backup = nil // the folder was a personal agent's
	}
	if in.Rebuild {
		if err := folder.CheckRebuild(); err != nil {
			return cmd, err
		}
		cmd.Adoption, cmd.Spec.Backup = wire.AdoptionRebuild, keepingAll(cmd.Spec.Backup)
	} else if err := refuseHalfRebuilt(former, in); err != nil {
		return cmd, err
	}
	if former != nil {
		secret, _ := v.Secret(name)
		cmd.Replaces, cmd.Password = former.CreateIndex, cmp.Or(in.Password, secret.Password)
	}

	cmd.Links = s.adoptedLinks(c, described)
	if err := s.placeAdopted(v, &cmd, in); err != nil {
		return cmd, err
	}
	if err := s.adoptEngine(v, &cmd); err != nil {
		return cmd, err
	}
	if err := web.FirstError(cmd.Spec.Validate(), checkOwnDatabase(v, name, &cmd.Spec)); err != nil || cmd.Spec.External != nil {
		return cmd, err
	}

	if in.Rebuild {
		// An agent that has not learned of the rebuild must not reach the half filled database.
		cmd.Password = cmp.Or(in.Password, rand.Text())
		return cmd, nil
	}

	// MariaDB takes a new password at its start.
	cmd.Password = cmp.Or(cmd.Password, rand.Text())
	return cmd, s.cfg.Buckets.CheckDatabase(c.Request.Context(), folder)
}

// keepingAll returns a plan that deletes no backup. The next backup of a rebuilt bucket may begin at
// once, and must not displace the only one that has its small objects.
func keepingAll(plan *wire.BackupPlan) *wire.BackupPlan {
	if plan == nil {
		return nil
	}

	kept := *plan
	kept.Keep = 0
	return &kept
}

// refuseHalfRebuilt keeps an adoption from ending a rebuild, whose database could then never be served.
// An external database may still be the former one.
func refuseHalfRebuilt(former *wire.PersistentInstance, in wire.AdoptBucket) error {
	if former == nil || former.Status.Adoption != wire.AdoptionRebuilding || former.Bodies.Node != in.Node || former.External != nil {
		return nil
	}

	return wire.Errorf(wire.CodeConflict, "bucket %s is being rebuilt: framedb bucket list shows the progress. To give that up, "+
		"run framedb bucket remove %[1]s --keep-data, put the former database back, and adopt the bucket then", former.ID)
}

// describeAdopted returns the settings that a bucket has had. Raft's are newer than a copied folder's,
// but older than those of a later adopter, whose recordings a former size would trim.
func (s *Service) describeAdopted(name wire.FrameDBID, former *wire.PersistentInstance, folder folders.Folder, in wire.AdoptBucket) (*folders.Description, error) {
	if former != nil && !s.cfg.Buckets.Folders().HasLost(former) {
		return folders.DescriptionOf(former), nil
	}

	described, err := folder.Description()
	switch {
	case described != nil || err != nil:
		return described, err
	case in.Size == nil:
		return nil, wire.InField("size", wire.Errorf(wire.CodeInvalidArgument,
			"%s does not say which size the bucket had: give it, or none for no limit", folder.Path()))
	}

	spec := wire.StorageSpec{Exclusive: true, Bodies: &wire.Bodies{Identity: folder.Identity}}
	spec.ApplyDefaults()
	return &folders.Description{Name: name, Spec: spec}, nil
}

// placeAdopted puts the spec of a command on this node, and applies the request's changes.
func (s *Service) placeAdopted(v *state.View, cmd *state.AdoptBucket, in wire.AdoptBucket) error {
	bodies := *cmd.Spec.Bodies
	isDescribed := bodies.Node != "" || cmd.Spec.Layout().HasCopies
	bodies.Node = s.cfg.Node
	cmd.Spec.Bodies, cmd.Spec.Copies = &bodies, 0

	if in.Size != nil {
		bodies.Size = sizeOfBucket(*in.Size)
	}
	if in.Single {
		bodies.Set = ""
		for i := range cmd.Links {
			cmd.Links[i].OfSet = false
		}
	}

	for _, other := range v.BucketsOf(bodies.Set) {
		if bodies.Set != "" && other.ID != cmd.ID && other.Bodies.Node == bodies.Node {
			return wire.InField("node", wire.Errorf(wire.CodeAlreadyExists, "set %s has the bucket %s on node %s already: "+
				"adopt the folder on a node without one, or take it out of the set with --single", bodies.Set, other.ID, bodies.Node))
		}
	}

	if node, found := v.Node(s.cfg.Node); found && isDescribed && cmd.Spec.MayRunOn(node) {
		return nil
	}
	placed, err := s.placeBucket(v, wire.CreateBucket{Name: cmd.ID, Node: s.cfg.Node})
	cmd.Spec.NodeTag = placed.NodeTag
	return err
}

// adoptedLinks moves the links of the bucket's former node along with the bucket, unless that node
// still runs and so still has their directories. A set's links always move.
func (s *Service) adoptedLinks(c *gin.Context, described *folders.Description) []wire.Link {
	links := slices.Clone(described.Links)
	for i := range links {
		link := &links[i]
		if link.Node == "" || link.Node != described.Spec.Bodies.Node || link.Node == s.cfg.Node {
			continue
		}

		if link.OfSet || !s.Alive(link.Node) {
			link.Node = s.cfg.Node
		}
		if link.GrantedBy != "" && link.Node == s.cfg.Node && s.IsGranted(c) {
			link.GrantedBy = s.cfg.Node
		}
	}
	return links
}

// removalOf returns the command that removes an instance. old is nil if this agent does not know it.
func (s *Service) removalOf(id wire.FrameDBID, old *wire.PersistentInstance, keepData bool) (state.RemoveStorage, error) {
	cmd := state.RemoveStorage{ID: id, KeepData: keepData}
	if !keepData || old == nil || old.Layout().Kind != wire.FilesOnNode || old.External != nil {
		return cmd, nil
	}

	// TiDB cannot be given a new password without the former one.
	if old.Status.Engine == wire.EngineTiDB {
		return cmd, nil
	}

	cmd.Adoptable = true
	return cmd, nil
}
