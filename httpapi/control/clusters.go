package control

import (
	"encoding/json"
	"slices"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/raftstore/state"
)

// NewCluster is what a request says about the clusters that it creates.
type NewCluster struct {
	Spec     wire.ClusterSpec
	Metadata json.RawMessage
	// NotAcrossNodes is that of wire.CreateCluster.
	NotAcrossNodes bool
}

// CreateClusters atomically creates clusters with one spec, and waits until they are ready. After
// ?wait= it returns the error of Unfinished.
func (s *Service) CreateClusters(c *gin.Context, names []wire.ClusterName, in NewCluster) ([]wire.Cluster, error) {
	p, cancel, err := s.WaitContextOf(c)
	if err != nil {
		return nil, err
	}
	defer cancel()

	requested, spec := in.Spec, in.Spec
	if !in.NotAcrossNodes && !s.onKubernetes() && spec.GoesAcrossNodes("process", s.cfg.Members()) {
		spec.AcrossNodes = true
	}
	requested.ApplyDefaults()
	spec.ApplyDefaults()

	for _, name := range names {
		if err := checkNewCluster(name); err != nil {
			return nil, err
		}
	}
	if err := web.FirstError(spec.Validate(), spec.CheckNew()); err != nil {
		return nil, err
	}
	v := s.cfg.Store.View()
	if !slices.ContainsFunc(names, func(n wire.ClusterName) bool { return IsNameTaken(v, wire.FrameDBID(n)) }) {
		if err := web.FirstError(s.checkAlive(v, spec.NodeTag), s.checkNodes(v, &spec), s.checkNode(v, &spec)); err != nil {
			return nil, err
		}
		if err := s.checkNames(c.Request.Context(), names, &spec); err != nil {
			return nil, err
		}
	}
	request := state.CreateClusters{Names: names, Spec: requested, Metadata: in.Metadata}
	cmd := request
	cmd.Spec = withDefaultMaxMemory(v, spec)
	if err := s.checkSupported(&cmd.Spec); err != nil {
		return nil, err
	}
	res, err := s.applyAs(c, request, cmd) // a retry is recognized even if the default has changed
	if err != nil {
		return nil, err
	}
	s.catchUp(c.Request.Context(), res.Index)
	var list []wire.Cluster
	if err := json.Unmarshal(res.Value, &list); err != nil {
		return nil, err
	}
	return s.awaitReady(c, p, list)
}

// checkNewCluster validates the name of a new cluster. It rejects a name in the form of a
// member ID, because the name would resolve to another cluster once that member existed.
func checkNewCluster(name wire.ClusterName) error {
	if _, _, member := wire.FrameDBID(name).SplitMember(); member {
		return wire.InField("name", wire.Errorf(wire.CodeInvalidArgument, "%q has the form of a member ID: choose another name", name))
	}
	return web.Check("name", name)
}

// IsNameTaken reports whether a cluster or persistent instance has the name. The store then
// rejects the request, or repeats its result if this is a retry.
func IsNameTaken(v *state.View, id wire.FrameDBID) bool {
	_, memory := v.Cluster(wire.ClusterName(id))
	_, storage := v.Persistent(id)
	return memory || storage
}

// checkAlive rejects a tag that no live node carries, since a new instance there would
// have no owner.
func (s *Service) checkAlive(v *state.View, tag wire.NodeTag) error {
	for _, n := range v.NodesWithTag(tag) {
		if s.Alive(n.Name) {
			return nil
		}
	}
	return wire.InField("node_tag", wire.Errorf(wire.CodeNoLiveNode, "no live node carries %q: label one, or start an agent with that tag", tag))
}

// checkNodes rejects a cluster across nodes that has more members than its tag has nodes.
func (s *Service) checkNodes(v *state.View, spec *wire.ClusterSpec) error {
	if !spec.AcrossNodes {
		return nil
	}
	usable := 0
	for _, n := range v.NodesWithTag(spec.NodeTag) {
		if s.Alive(n.Name) && !n.Draining {
			usable++
		}
	}
	return spec.CheckNodes(usable)
}

// checkNode rejects a cluster for a node that cannot run it.
func (s *Service) checkNode(v *state.View, spec *wire.ClusterSpec) error {
	node, registered := v.Node(spec.Node)
	if !registered {
		return spec.CheckNode(nil)
	}

	tags := append(slices.Clone(node.Tags), node.Label)
	return spec.CheckNode([]wire.Member{{Name: node.Name, Alive: s.Alive(node.Name), Draining: node.Draining, Tags: tags}})
}

// Alive reports whether gossip considers a node alive.
func (s *Service) Alive(name wire.NodeName) bool {
	for _, m := range s.cfg.Members() {
		if m.Name == name {
			return m.Alive
		}
	}
	return false
}

// DeadNodes returns the agents that are known not to answer.
func (s *Service) DeadNodes() map[wire.NodeName]bool {
	dead := map[wire.NodeName]bool{}
	for _, m := range s.cfg.Members() {
		if !m.Alive {
			dead[m.Name] = true
		}
	}
	return dead
}

// UpdateCluster changes a spec, and waits for the change like CreateClusters. It refuses to give a
// cluster across nodes more members than nodes.
func (s *Service) UpdateCluster(c *gin.Context, cmd state.UpdateCluster) (wire.Cluster, error) {
	return s.updateCluster(c, cmd, s.checkNodes)
}

// ScaleCluster is like UpdateCluster, but lets further members share a node if the tag has too few.
func (s *Service) ScaleCluster(c *gin.Context, name wire.ClusterName, replicas int) (wire.Cluster, error) {
	cmd := state.UpdateCluster{Name: name, UpdateCluster: wire.UpdateCluster{Replicas: &replicas}}
	return s.updateCluster(c, cmd, func(v *state.View, spec *wire.ClusterSpec) error {
		if !s.onKubernetes() && len(v.NodesWithTag(spec.NodeTag)) < spec.Replicas {
			return nil
		}
		return s.checkNodes(v, spec)
	})
}

func (s *Service) updateCluster(c *gin.Context, cmd state.UpdateCluster, checkGrowth func(*state.View, *wire.ClusterSpec) error) (wire.Cluster, error) {
	p, cancel, err := s.WaitContextOf(c)
	if err != nil {
		return wire.Cluster{}, err
	}
	defer cancel()
	var now wire.ClusterSpec
	if row, found := s.cfg.Store.View().Cluster(cmd.Name); found {
		now = row.ClusterSpec
	}
	if err := cmd.CheckFor(&now); err != nil {
		return wire.Cluster{}, err
	}
	before := now.Replicas
	if cmd.ApplyTo(&now); now.Replicas > before {
		if err := checkGrowth(s.cfg.Store.View(), &now); err != nil {
			return wire.Cluster{}, err
		}
	}
	if err := s.checkSupported(&now); err != nil {
		return wire.Cluster{}, err
	}
	row, _, err := Propose[wire.Cluster](s, c, cmd)
	if err != nil {
		return wire.Cluster{}, err
	}
	rows, err := s.awaitReady(c, p, []wire.Cluster{row})
	if err != nil {
		return wire.Cluster{}, err
	}
	return rows[0], nil
}

// awaitReady waits until each cluster is ready at its generation in list or later, or
// until p ends. It returns the current rows.
func (s *Service) awaitReady(c *gin.Context, p waitContext, list []wire.Cluster) ([]wire.Cluster, error) {
	for i := range list {
		row, generation := &list[i], list[i].Generation
		if err := s.awaitOne(p, row); err != nil {
			return nil, err
		}
		if isReady(row, generation) {
			continue
		}
		if row.Status.Phase == wire.PhaseRemoving {
			return nil, wire.Errorf(wire.CodeConflict, "cluster %q was removed before it was ready", row.Name)
		}
		if err := Unfinished(c, "cluster", string(row.Name), row.Status.Phase, row.Status.Reason); err != nil {
			return nil, err
		}
	}
	return list, nil
}

func (s *Service) awaitOne(p waitContext, c *wire.Cluster) error {
	generation, created := c.Generation, c.CreateIndex
	return s.await(p, func(v *state.View) bool {
		now, found := v.Cluster(c.Name)
		if !found || now.CreateIndex != created {
			c.Status.Phase = wire.PhaseRemoving
			return true
		}
		*c = *now
		return c.Status.Phase == wire.PhaseRemoving || isReady(c, generation)
	})
}

func isReady(c *wire.Cluster, generation uint64) bool {
	return c.Status.Phase == wire.PhaseReady && c.Status.ObservedGeneration >= generation
}

// RemoveCluster starts a cluster's removal and returns where its sources moved. See
// AwaitGone.
func (s *Service) RemoveCluster(c *gin.Context, name wire.ClusterName) (res wire.RemovedCluster, index uint64, err error) {
	if err := web.Check("name", name); err != nil {
		return res, 0, err
	}

	moved, err := s.ClearClusters(c, name)
	if err != nil {
		return res, 0, err
	}

	res, index, err = Propose[wire.RemovedCluster](s, c, state.RemoveCluster{Name: name})
	res.Moved = append(moved, res.Moved...)
	return res, index, err
}

// AwaitGone waits until a cluster whose removal was applied at index is gone,
// or the pause is over.
func (s *Service) AwaitGone(p waitContext, name wire.ClusterName, index uint64) (gone bool, err error) {
	err = s.await(p, func(v *state.View) bool {
		now, found := v.Cluster(name)
		gone = !found || now.CreateIndex > index
		return gone
	})
	return gone, err
}
