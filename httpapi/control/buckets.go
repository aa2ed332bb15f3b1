package control

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/samedb"
	"github.com/framedb/framedb/internal/lib/units"
	"github.com/framedb/framedb/raftstore/state"
)

// normalizeBucket spells a bucket's size as the store does. It leaves the caller's fields unchanged.
func normalizeBucket(spec *wire.StorageSpec) {
	if spec.Bodies != nil {
		bodies := *spec.Bodies
		bodies.Size = units.Quantity(bodies.Size)
		spec.Bodies = &bodies
	}
}

// completeBucket fills in what the agent chooses for a new bucket. The spec has passed Validate.
// namesDatabase says whether the request has named the external database. Any other instance
// stays as it is.
func (s *Service) completeBucket(ctx context.Context, v *state.View, cmd *state.CreateStorage, namesDatabase bool) (err error) {
	spec := &cmd.Spec
	if spec.Bodies == nil {
		return nil
	}

	bodies := *spec.Bodies
	spec.Bodies, spec.Exclusive = &bodies, true
	bodies.Identity = cmp.Or(bodies.Identity, newIdentity())

	switch layout := spec.Layout(); {
	case IsNameTaken(v, cmd.ID): // Raft refuses the name, or recognizes a retry
	case layout.Kind == wire.FilesInStore:
		err = s.checkStore(ctx, bodies.Store)
		if err == nil && spec.External == nil && bodies.Engine != wire.EngineTiDB && !layout.HasCopies {
			usable, _ := s.usableNodes(v, spec.NodeTag) // the owner's disk gets the database
			err = checkTakesBuckets(v, spec.NodeTag, usable)
		}
	case layout.Kind == wire.FilesOnNode && layout.HasCopies:
		err = wire.InField("bodies.node", wire.Errorf(wire.CodeInvalidArgument, "three copies lie on three nodes of a tag: leave out node or copies"))
	case !layout.HasCopies:
		bodies.Node, err = s.nodeOfBucket(v, spec)
	}
	if err != nil {
		return err
	}
	if err := s.completeEngine(v, cmd); err != nil {
		return err
	}

	switch {
	case spec.External == nil:
		cmd.Password = cmp.Or(cmd.Password, rand.Text())
	case !namesDatabase:
		external := *spec.External
		external.Database = databaseOf(cmd.ID, bodies.Identity)
		spec.External = &external
	}
	return nil
}

// checkOwnDatabase refuses an external database that a bucket would share with another instance.
// The bucket's removal would drop the other's tables. The stamp does not prevent that, because an
// instance that is no bucket neither writes nor reads one.
func checkOwnDatabase(v *state.View, id wire.FrameDBID, spec *wire.StorageSpec) error {
	for _, other := range v.PersistentInstances() {
		hasBucket := spec.Layout().IsBucket() || other.Layout().IsBucket()
		if other.ID != id && hasBucket && samedb.Is(spec.External, other.External) {
			return wire.InField("external.database", wire.Errorf(wire.CodeConflict,
				"%q uses the database %q on that server, and a bucket needs one of its own: give another", other.ID, other.External.Database))
		}
	}
	return nil
}

// checkDefaultDatabase refuses a request that would share another instance's database without naming it.
// old is nil for a new instance.
func checkDefaultDatabase(v *state.View, old, requested *wire.ExternalStorage) error {
	for _, other := range v.PersistentInstances() {
		if samedb.ByDefault(old, requested, other.External) {
			return samedb.Refusal(other.ID)
		}
	}
	return nil
}

// checkStore refuses a store that this agent does not know, or cannot use.
func (s *Service) checkStore(ctx context.Context, name string) error {
	if s.cfg.Buckets == nil {
		return wire.InField("bodies.store", wire.Errorf(wire.CodeInvalidArgument, "this server has no stores: leave it out"))
	}

	if err := s.cfg.Buckets.Stores().Check(ctx, name); err != nil {
		return wire.InField("bodies.store", err)
	}
	return nil
}

func newIdentity() string {
	var random [8]byte
	rand.Read(random[:]) // never fails
	return hex.EncodeToString(random[:])
}

// databaseOf returns the default name of a bucket's external database, which has at most 64 characters.
func databaseOf(id wire.FrameDBID, identity string) string {
	name := strings.ReplaceAll(string(id), "-", "_")
	return wire.DefaultDatabase + "_" + name[:min(len(name), 39)] + "_" + identity
}

// nodesOfTag returns the nodes on which a bucket with this tag may lie.
func nodesOfTag(v *state.View, tag wire.NodeTag) []*wire.Node {
	if tag == "" {
		return v.Nodes()
	}
	return v.NodesWithTag(tag)
}

// nodeOfBucket checks the node that a spec names. Without one, it chooses the node of the tag that
// has the fewest persistent instances.
func (s *Service) nodeOfBucket(v *state.View, spec *wire.StorageSpec) (wire.NodeName, error) {
	named := spec.Bodies.Node
	takers, _ := s.usableNodes(v, spec.NodeTag)
	if err := checkTakesBuckets(v, spec.NodeTag, takers); err != nil && named == "" {
		return "", err
	}

	usable := slices.DeleteFunc(slices.Clone(nodesOfTag(v, spec.NodeTag)), func(n *wire.Node) bool {
		if named == "" {
			return !slices.Contains(takers, n.Name)
		}
		return n.Name != named || !s.Alive(n.Name) || n.Draining
	})

	switch {
	case len(usable) == 0 && spec.NodeTag == "":
		return "", wire.InField("bodies.node", wire.Errorf(wire.CodeNoLiveNode,
			"%s is unknown, down or draining: framedb node list shows the nodes", cmp.Or(named, "each node")))
	case len(usable) == 0 && named != "":
		return "", wire.InField("bodies.node", wire.Errorf(wire.CodeNoLiveNode,
			"node %q is unknown, down or draining, or does not carry %q: framedb node list shows the nodes", named, spec.NodeTag))
	case len(usable) == 0:
		return "", wire.InField("node_tag", wire.Errorf(wire.CodeNoLiveNode, "every live node that carries %q is draining: end a drain, or give another tag", spec.NodeTag))
	}

	instances := map[wire.NodeName]int{}
	for _, p := range v.PersistentInstances() {
		if p.Layout().Kind == wire.FilesOnNode {
			instances[p.Bodies.Node]++
		} else {
			instances[p.Status.Node]++
		}
	}

	best := slices.MinFunc(usable, func(a, b *wire.Node) int {
		return cmp.Or(cmp.Compare(instances[a.Name], instances[b.Name]), cmp.Compare(a.Name, b.Name))
	})
	return best.Name, nil
}

// respellBucketSize spells a bucket's size as the store does.
func respellBucketSize(in *wire.UpdateStorage) {
	if in.Bodies != nil && in.Bodies.Size != nil {
		bodies := *in.Bodies
		bodies.Size = new(units.Quantity(*bodies.Size))
		in.Bodies = &bodies
	}
}
