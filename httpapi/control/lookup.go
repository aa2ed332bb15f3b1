package control

import (
	"context"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/raftstore/state"
)

// ClusterOf returns the cluster that a FrameDB ID belongs to. id may also be the name of
// the cluster itself.
func ClusterOf(v *state.View, field string, id wire.FrameDBID) (wire.ClusterName, error) {
	if i, found := v.Instance(id); found {
		return i.Cluster, nil
	}
	if _, found := v.Cluster(wire.ClusterName(id)); found {
		return wire.ClusterName(id), nil
	}
	if _, found := v.Persistent(id); found {
		return "", wire.InField(field, wire.Errorf(wire.CodeConflict, "%q keeps its frames in storage: it has no Redis master", id))
	}
	if name, i, isMember := id.SplitMember(); isMember {
		if row, found := v.Cluster(name); found && i < row.Replicas {
			return name, nil // being created: the owner has not reported it yet
		}
	}
	return "", wire.InField(field, wire.Errorf(wire.CodeNotFound, "instance %q is unknown", id))
}

// UnknownBucket is the error for a request that would store something in a bucket that does not exist.
func UnknownBucket(name wire.FrameDBID) error {
	return wire.Errorf(wire.CodeNotFound, "bucket %q is unknown: create it with framedb bucket create %[1]s", name)
}

// MappingIn finds one mapping.
func MappingIn(v *state.View, source wire.SourceID, tag wire.NodeTag) (*wire.Mapping, error) {
	m, found := v.Mapping(source, tag)
	if !found {
		return nil, wire.Errorf(wire.CodeNotFound, "source %q is not mapped on node tag %q", source, tag)
	}
	return m, nil
}

// ClusterIn finds a cluster, or returns ErrNotFound.
func ClusterIn(v *state.View, name wire.ClusterName) (*wire.Cluster, error) {
	row, found := v.Cluster(name)
	if !found {
		return nil, wire.Errorf(wire.CodeNotFound, "cluster %q is unknown", name)
	}
	return row, nil
}

// Nearest returns a source's mapping on tag. If tag is empty, it prefers a tag that this node
// carries, and falls back to the first mapping.
func (s *Service) Nearest(v *state.View, source wire.SourceID, tag wire.NodeTag) (*wire.Mapping, error) {
	if tag != "" {
		return MappingIn(v, source, tag)
	}
	list, err := MappingsOf(v, source)
	if err != nil {
		return nil, err
	}
	if node, found := v.Node(s.cfg.Node); found {
		for _, m := range list {
			if node.Carries(m.NodeTag) {
				return m, nil
			}
		}
	}
	return list[0], nil
}

// MemberIn returns the member with the ID. A cluster name resolves to its last known
// master.
func MemberIn(v *state.View, id wire.FrameDBID) (*wire.Instance, error) {
	if i, found := v.Instance(id); found {
		return i, nil
	}
	row, found := v.Cluster(wire.ClusterName(id))
	if !found {
		return nil, wire.Errorf(wire.CodeNotFound, "instance %q is unknown", id)
	}
	if i, found := v.Instance(row.Status.Master); found {
		return i, nil
	}
	for _, i := range v.InstancesOf(row.Name) {
		return i, nil
	}
	return nil, web.RetryableError(wire.CodeUnavailable, "no member of cluster %q was started yet", id)
}

// RunningCluster returns the data path to a cluster that exists and is not being removed.
// It attributes errors about the name to field.
func (s *Service) RunningCluster(field string, name wire.ClusterName) (*frames.Cluster, error) {
	if err := web.Check(field, name); err != nil {
		return nil, err
	}
	v := s.cfg.Store.View()
	row, found := v.Cluster(name)
	switch {
	case !found:
		return nil, wire.InField(field, wire.Errorf(wire.CodeNotFound, "cluster %q is unknown", name))
	case row.Status.Phase == wire.PhaseRemoving:
		return nil, wire.InField(field, wire.Errorf(wire.CodeConflict, "cluster %q is being removed", name))
	}
	return s.cfg.Clusters.Get(v, name)
}

// MappingsOf returns a source's mappings, or ErrNotFound.
func MappingsOf(v *state.View, source wire.SourceID) ([]*wire.Mapping, error) {
	list := v.MappingsOf(source)
	if len(list) == 0 {
		return nil, wire.Errorf(wire.CodeNotFound, "source %q is not mapped", source)
	}
	return list, nil
}

// ViewWith returns a view in which isPresent is true if any agent has acknowledged the change that
// makes it so. Only if isPresent is false in the local view does it ask the leader. Without a
// leader it returns the local view.
func (s *Service) ViewWith(ctx context.Context, isPresent func(*state.View) bool) *state.View {
	if v := s.cfg.Store.View(); isPresent(v) {
		return v
	}
	s.leader.Wait(ctx)
	return s.cfg.Store.View()
}

// ViewOfSource is ViewWith for a source's mapping on tag, or on any tag if tag is empty. A
// handler must use it before it says that a source has no mapping.
func (s *Service) ViewOfSource(ctx context.Context, source wire.SourceID, tag wire.NodeTag) *state.View {
	return s.ViewWith(ctx, func(v *state.View) bool {
		if tag == "" {
			return len(v.MappingsOf(source)) > 0
		}
		_, mapped := v.Mapping(source, tag)
		return mapped
	})
}

// CheckCurrent runs a check, and catches up with the leader before it believes a failure.
func (s *Service) CheckCurrent(c *gin.Context, check func(*state.View) error) error {
	if check(s.cfg.Store.View()) == nil {
		return nil
	}
	return check(s.CurrentView(c))
}

// CurrentView catches up with the leader, if there is one. A follower may not have seen the
// caller's previous change yet.
func (s *Service) CurrentView(c *gin.Context) *state.View {
	return s.ViewWith(c.Request.Context(), func(*state.View) bool { return false })
}

// CheckTag rejects a malformed tag, and one that no cluster or node carries.
func CheckTag(v *state.View, tag wire.NodeTag) error {
	if err := web.Check("nodeTag", tag); err != nil {
		return err
	}
	if len(v.ClustersOnTag(tag)) == 0 && len(v.NodesWithTag(tag)) == 0 {
		return wire.InField("nodeTag", wire.Errorf(wire.CodeNotFound, "no node and no cluster carries %q", tag))
	}
	return nil
}
