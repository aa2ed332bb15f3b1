package state

import "github.com/framedb/framedb/client/wire"

// The rules of this file concern only commands and rows with the field bodies, which no agent before
// data format 6 sees.

// checkNewBucket refuses a bucket that the agent has not completed, or whose identity is in use.
func (t *tx) checkNewBucket(spec *wire.StorageSpec, password string) error {
	b := spec.Bodies
	if b == nil {
		return nil
	}

	if b.Identity == "" || spec.Layout().Kind == wire.FilesUnplaced {
		return wire.InField("bodies", wire.Errorf(wire.CodeInvalidArgument, "it needs an identity, and a node or a store: retry"))
	}
	for _, other := range t.PersistentInstances() {
		if other.Bodies != nil && other.Bodies.Identity == b.Identity {
			return wire.InField("bodies.identity", wire.Errorf(wire.CodeAlreadyExists, "bucket %q has this identity: leave it out", other.ID))
		}
	}
	return checkBucketAccess(spec, &password)
}

// checkBucketUpdate gets the spec that results from an update.
func checkBucketUpdate(c UpdateStorage, spec *wire.StorageSpec) error {
	switch {
	case spec.Layout().IsBucket():
		return checkBucketAccess(spec, c.Password)
	case c.Bodies != nil:
		return wire.InField("bodies", wire.Errorf(wire.CodeConflict, "persistent instance %q is not a bucket: create one, and copy with framedb object cp", c.ID))
	}
	return nil
}

// checkBucketAccess keeps programs out of a bucket's database. password is nil if it stays as it is.
func checkBucketAccess(spec *wire.StorageSpec, password *string) error {
	switch {
	case !spec.Exclusive:
		return wire.InField("exclusive", wire.Errorf(wire.CodeInvalidArgument, "a bucket is always exclusive: leave it out"))
	case spec.External == nil && password != nil && *password == "":
		return wire.InField("password", wire.Errorf(wire.CodeInvalidArgument, "a bucket cannot have the deployment's password, which programs know: give another"))
	}
	return nil
}

// checkSetNames keeps the names of sets apart from those of instances and clusters.
func (t *tx) checkSetNames(id wire.FrameDBID, spec *wire.StorageSpec) error {
	if err := t.checkNotASet(id); err != nil {
		return wire.InField("framedb_id", err)
	}
	if spec.Bodies == nil || spec.Bodies.Set == "" {
		return nil
	}

	set := spec.Bodies.Set
	_, isInstance := t.Persistent(set)
	_, isCluster := t.Cluster(wire.ClusterName(set))
	_, _, isMember := set.SplitMember()
	switch {
	case isMember:
		return wire.InField("bodies.set", wire.Errorf(wire.CodeInvalidArgument, "%q has the form of a cluster's member: give another", set))
	case isInstance || isCluster || set == id:
		return wire.InField("bodies.set", wire.Errorf(wire.CodeAlreadyExists, "an instance or a cluster has the name %q already: give the set another", set))
	}

	for _, other := range t.BucketsOf(set) {
		if other.ID != id && other.Bodies.Node == spec.Bodies.Node {
			return wire.InField("bodies.set", wire.Errorf(wire.CodeAlreadyExists, "set %q has the bucket %q on node %s already", set, other.ID, other.Bodies.Node))
		}
	}
	return nil
}

func (t *tx) checkNotASet(name wire.FrameDBID) error {
	if len(t.BucketsOf(name)) > 0 {
		return wire.Errorf(wire.CodeAlreadyExists, "a set of buckets has the name %q already: give another", name)
	}
	return nil
}

// checkKeepData refuses to promise what a removal cannot keep: a database of FrameDB's own is deleted
// unless its bucket can be adopted. That is the lesser evil once a removal is stuck.
func checkKeepData(row *wire.PersistentInstance, isAdoptable bool) error {
	switch {
	case !row.Layout().IsBucket():
		return wire.InField("keep_data", wire.Errorf(wire.CodeInvalidArgument, "persistent instance %q is not a bucket: leave it out", row.ID))
	case row.External == nil && !isAdoptable && row.Status.Phase != wire.PhaseRemoving:
		return wire.InField("keep_data", wire.Errorf(wire.CodeConflict, "the names of bucket %q are in a database of FrameDB's own, "+
			"which a removal deletes: run framedb backup create %[1]s --target TARGET, and remove it without this option", row.ID))
	}
	return nil
}
