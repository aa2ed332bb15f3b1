package control

import (
	"cmp"
	"context"
	"slices"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/lib/eachnode"
	"github.com/framedb/framedb/internal/routing/placement"
	"github.com/framedb/framedb/raftstore/state"
)

// CreateBuckets creates a bucket or the missing members of a set, and waits like CreateStorage.
func (s *Service) CreateBuckets(c *gin.Context, in wire.CreateBucket) (result wire.CreatedBuckets, err error) {
	p, cancel, err := s.WaitContextOf(c)
	if err != nil {
		return result, err
	}
	defer cancel()

	if err := checkNewBucket(&in); err != nil {
		return result, err
	}
	v := s.cfg.Store.View()
	placed, err := s.placeBucket(v, in)
	if err != nil {
		return result, err
	}

	var rows []wire.PersistentInstance
	missing := []wire.CreateStorage{storageOf(&placed)}
	if in.EachNode {
		var nodes []wire.NodeName
		nodes, result.Skipped = s.usableNodes(v, placed.NodeTag)
		inheritSettings(v, &placed)
		s.inheritEngine(v, &placed)
		if rows, missing, err = planSet(v, &placed, nodes); err != nil {
			return result, err
		}
		if err := s.checkInheritedLinks(c, v, placed.Name, missing); err != nil {
			return result, err
		}
	}
	for i := range rows {
		result.Existing = append(result.Existing, rows[i].ID)
	}

	created, err := s.proposeBuckets(c, &in, missing)
	if old, found := v.Persistent(in.Name); found && old.Layout().IsBucket() && wire.CodeOf(err) == wire.CodeAlreadyExists {
		return result, wire.InField("name", wire.Errorf(wire.CodeAlreadyExists,
			"bucket %q exists already: give another name, or change it with framedb bucket update %[1]s", in.Name))
	}
	if err != nil {
		return result, bucketError(err)
	}

	rows = append(rows, created...)
	slices.SortFunc(rows, func(a, b wire.PersistentInstance) int { return cmp.Compare(a.ID, b.ID) })
	result.Buckets, err = s.awaitBuckets(c, p, rows)
	return result, err
}

// proposeBuckets checks all buckets before it creates the first.
func (s *Service) proposeBuckets(c *gin.Context, in *wire.CreateBucket, missing []wire.CreateStorage) (rows []wire.PersistentInstance, err error) {
	commands := make([]state.CreateStorage, len(missing))
	for i := range missing {
		if commands[i], err = s.planBucket(c.Request.Context(), missing[i]); err != nil {
			return nil, err
		}
	}

	// A retry is recognized by the request, because another agent would choose its own node.
	asked := storageOf(in)
	for _, cmd := range commands {
		row, err := s.proposeStorage(c, state.CreateStorage{ID: cmd.ID, Spec: asked.StorageSpec, Password: asked.Password}, cmd)
		if err != nil {
			return nil, err
		}
		rows = append(rows, row)
	}
	return rows, nil
}

// planBucket checks one new bucket, and returns its command.
func (s *Service) planBucket(ctx context.Context, in wire.CreateStorage) (state.CreateStorage, error) {
	if s.cfg.Buckets != nil && in.Bodies.Node == s.cfg.Node && !IsNameTaken(s.cfg.Store.View(), in.ID) {
		if err := s.cfg.Buckets.Folders().CheckDisk(); err != nil {
			return state.CreateStorage{}, err
		}
	}

	_, cmd, err := s.planStorage(ctx, in)
	return cmd, err
}

func checkNewBucket(in *wire.CreateBucket) error {
	if err := web.FirstError(web.Check("name", in.Name), checkUnit("size", &in.Size)); err != nil {
		return err
	}
	if in.NodeTag != "" {
		if err := web.Check("node_tag", in.NodeTag); err != nil {
			return err
		}
	}

	switch {
	case in.Identity != "" && (in.External == nil || in.EachNode):
		return wire.InField("identity", wire.Errorf(wire.CodeInvalidArgument, "only a single bucket with an external database can be created again: give that database, or leave it out"))
	case !in.EachNode:
	case in.Copies > 1:
		return wire.InField("each_node", wire.Errorf(wire.CodeInvalidArgument, "each bucket of a set lies on one node: leave out copies or each_node"))
	case in.Store != "":
		return wire.InField("each_node", wire.Errorf(wire.CodeInvalidArgument, "a store serves all nodes alike: give only one of them"))
	case in.Node != "":
		return wire.InField("each_node", wire.Errorf(wire.CodeInvalidArgument, "it cannot be combined with one node: give only one of them"))
	case in.External != nil && in.External.Database != "":
		return errSharedDatabase()
	}
	return nil
}

// placeBucket gives a request without a node tag the first one of its node, or of this agent's, if
// there is one.
func (s *Service) placeBucket(v *state.View, in wire.CreateBucket) (wire.CreateBucket, error) {
	if in.NodeTag != "" {
		return in, nil
	}
	if members := v.BucketsOf(in.Name); in.EachNode && len(members) > 0 {
		in.NodeTag = members[0].NodeTag
		return in, nil
	}

	name := cmp.Or(in.Node, s.cfg.Node)
	node, found := v.Node(name)
	if !found {
		return in, wire.InField("node", wire.Errorf(wire.CodeNoLiveNode, "node %.100q is unknown: framedb node list shows the nodes", name))
	}

	in.NodeTag = cmp.Or(node.AllTags()...)
	if in.Node == "" && !placement.TakesBuckets(node) {
		// The request has only happened to reach this agent, whose tag may be that of the spot nodes.
		if usable, _ := s.usableNodes(v, in.NodeTag); len(usable) == 0 {
			in.NodeTag = ""
		}
		return in, nil
	}

	if !in.EachNode && in.Store == "" && in.Copies <= 1 && !node.Draining {
		in.Node = name
	}
	return in, nil
}

// inheritSettings gives the new members of a set what the request leaves open: the backup plan of any
// member, and the size and the external server if all members have the same.
func inheritSettings(v *state.View, in *wire.CreateBucket) {
	members := v.BucketsOf(in.Name)
	if len(members) == 0 {
		return
	}

	first, server := members[0], serverOf(members[0])
	isSameSize, isSameServer := true, first.External != nil
	for _, p := range members {
		in.Backup = cmp.Or(in.Backup, p.Backup)
		isSameSize = isSameSize && p.Bodies.Size == first.Bodies.Size
		isSameServer = isSameServer && serverOf(p) == server
	}

	if isSameSize {
		in.Size = cmp.Or(in.Size, first.Bodies.Size)
	}
	if isSameServer && in.External == nil && in.Engine == "" {
		in.External = &server
		if secret, found := v.Secret(first.ID); found {
			in.Password = cmp.Or(in.Password, secret.Password)
		}
	}
}

// serverOf returns a member's external server without the database, which each member has to itself.
func serverOf(p *wire.PersistentInstance) (server wire.ExternalStorage) {
	if p.External != nil {
		server = *p.External
	}
	server.Database = ""
	return server
}

func storageOf(in *wire.CreateBucket) wire.CreateStorage {
	bodies := &wire.Bodies{Node: in.Node, Store: in.Store, Size: sizeOrNone(in.Size), Identity: in.Identity, Engine: in.Engine}
	spec := wire.StorageSpec{NodeTag: in.NodeTag, External: in.External, Backup: in.Backup, Bodies: bodies, Copies: in.Copies}
	return wire.CreateStorage{ID: in.Name, StorageSpec: spec, Password: in.Password}
}

// usableNodes divides the nodes of a tag into those that can take a bucket, and the others.
func (s *Service) usableNodes(v *state.View, tag wire.NodeTag) (usable, skipped []wire.NodeName) {
	for _, n := range nodesOfTag(v, tag) {
		if s.Alive(n.Name) && !n.Draining && placement.TakesBuckets(n) {
			usable = append(usable, n.Name)
		} else {
			skipped = append(skipped, n.Name)
		}
	}
	return usable, skipped
}

// checkTakesBuckets explains why no node of a tag is usable, if some get a bucket only when it names them.
func checkTakesBuckets(v *state.View, tag wire.NodeTag, usable []wire.NodeName) error {
	nodes := nodesOfTag(v, tag)
	i := slices.IndexFunc(nodes, func(n *wire.Node) bool { return !placement.TakesBuckets(n) })
	if len(usable) > 0 || i < 0 {
		return nil
	}

	return wire.InField("node", wire.Errorf(wire.CodeNoLiveNode,
		"each node that could have the bucket is down, draining, ephemeral or of the control plane: "+
			"add a permanent node, or name one, such as %s, for a single bucket on its disk", nodes[i].Name))
}

// planSet returns the nodes' existing members, and a request for each missing one.
//
// Errors: ErrNoLiveNode, ErrAlreadyExists (something else has one of the names), ErrConflict (a
// member is being removed).
func planSet(v *state.View, in *wire.CreateBucket, nodes []wire.NodeName) (existing []wire.PersistentInstance, missing []wire.CreateStorage, err error) {
	if err := checkTakesBuckets(v, in.NodeTag, nodes); err != nil {
		return nil, nil, err
	}
	if len(nodes) == 0 && in.NodeTag == "" {
		return nil, nil, wire.Errorf(wire.CodeNoLiveNode, "each node is down or draining: end a drain")
	}
	if len(nodes) == 0 {
		return nil, nil, wire.InField("node_tag", wire.Errorf(wire.CodeNoLiveNode,
			"no live node that is not draining carries %q: label one, or start an agent with that tag", in.NodeTag))
	}

	members := map[wire.NodeName]*wire.PersistentInstance{}
	for _, p := range v.BucketsOf(in.Name) {
		members[p.Bodies.Node] = p
	}

	for _, node := range nodes {
		id := eachnode.BucketName(in.Name, node, in.Engine)
		old, exists := members[node]

		switch {
		case !exists && !IsNameTaken(v, id) && len(v.BucketsOf(id)) == 0:
			member := storageOf(in)
			member.ID, member.Bodies.Node, member.Bodies.Set = id, node, in.Name
			missing = append(missing, member)
		case !exists:
			return nil, nil, wire.InField("name", wire.Errorf(wire.CodeAlreadyExists,
				"%s exists already, and is not the bucket of node %s on %q: choose another name than %s", id, node, in.NodeTag, in.Name))
		case old.Status.Phase == wire.PhaseRemoving:
			return nil, nil, wire.Errorf(wire.CodeConflict, "bucket %s is being removed: repeat the command when it is gone", old.ID)
		default:
			existing = append(existing, *old)
		}
	}
	return existing, missing, nil
}
