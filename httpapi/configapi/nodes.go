package configapi

import (
	"context"
	"slices"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/raftstore/state"
)

func (s *Service) RaftStatus(*gin.Context) (web.Reply, error) { return web.OK(s.cfg.Raft.RaftStatus()) }

// TransferLeadership answers once the new leader is known.
func (s *Service) TransferLeadership(c *gin.Context, in *wire.TransferLeadership) (web.Reply, error) {
	if err := web.CheckOptional("to", in.To); err != nil {
		return web.Reply{}, err
	}
	if err := s.cfg.Raft.TransferLeadership(c.Request.Context(), in.To); err != nil {
		return web.Reply{}, err
	}
	return s.RaftStatus(c)
}

// DrainNode sets whether a node is draining. The Raft leader acts on the change.
func (s *Service) DrainNode(c *gin.Context, in *wire.DrainNode) (web.Reply, error) {
	name, err := web.PathName[wire.NodeName](c, "name")
	if err != nil {
		return web.Reply{}, err
	}

	cmd := state.DrainNode{Name: name, Draining: in.Draining, Down: !s.cfg.Control.Alive(name)}
	row, _, err := control.Propose[wire.Node](s.cfg.Control, c, cmd)
	return web.Reply{Body: row}, err
}

// RemoveNode removes a permanently lost agent from Raft and the store.
func (s *Service) RemoveNode(c *gin.Context) (web.Reply, error) {
	name, err := web.PathName[wire.NodeName](c, "name")
	if err != nil {
		return web.Reply{}, err
	}
	row, found := s.cfg.Store.View().Node(name)
	// An interrupted removal leaves the node in Raft only; repeating it finishes the job.
	isInRaft := slices.ContainsFunc(s.cfg.Raft.RaftStatus().Servers, func(r wire.RaftServer) bool { return r.Name == name })
	if !found && !isInRaft && !s.cfg.Control.IsRepeated(c, state.RemoveNode{Name: name}) {
		return web.Reply{}, wire.Errorf(wire.CodeNotFound, "node %q is unknown", name)
	}
	if s.cfg.Control.Alive(name) {
		return web.Reply{}, wire.Errorf(wire.CodeConflict, "node %q is alive: stop its agent first", name)
	}
	if !found {
		return web.Reply{Body: wire.Node{Name: name, Tags: []wire.NodeTag{}}}, s.cfg.Raft.Forget(c.Request.Context(), name)
	}
	if err := s.cfg.Control.CheckCurrent(c, func(v *state.View) error { return s.checkHasNoData(v, name) }); err != nil {
		return web.Reply{}, err
	}
	clearing := func(names ...wire.ClusterName) error {
		_, err := s.cfg.Control.ClearClusters(c, names...)
		return err
	}
	if s.cfg.GiveUpNode != nil {
		if err := s.cfg.GiveUpNode(c.Request.Context(), name, clearing); err != nil {
			return web.Reply{}, err
		}
	}
	node := *row
	if _, _, err := control.Propose[struct{}](s.cfg.Control, c, state.RemoveNode{Name: name}); err != nil {
		return web.Reply{}, err
	}
	return web.Reply{Body: node}, s.cfg.Raft.Forget(c.Request.Context(), name)
}

// Raft provides the operator's Raft actions.
type Raft interface {
	RaftStatus() wire.RaftStatus
	// TransferLeadership makes a voter the leader. If to is empty, it picks the most
	// up-to-date one.
	TransferLeadership(ctx context.Context, to wire.NodeName) error
	// Forget removes a permanently lost agent from Raft.
	Forget(ctx context.Context, name wire.NodeName) error
}

func (s *Service) ListNodes(*gin.Context) (control.ViewQuery, error) {
	return func(v *state.View) (any, error) { return web.RowsIn(v.Nodes()), nil }, nil
}

func (s *Service) LabelNode(c *gin.Context, in *wire.NodeLabel) (web.Reply, error) {
	name, err := web.PathName[wire.NodeName](c, "name")
	if err := web.FirstError(err, web.CheckOptional("label", in.Label)); err != nil {
		return web.Reply{}, err
	}
	row, kube, err := s.cfg.Control.Label(c, name, in.Label)
	if err == nil && kube != nil && row.Name == "" {
		row = wire.Node{Name: kube.Name, Tags: []wire.NodeTag{}, Label: kube.Tag}
	}
	return web.Reply{Body: row}, err
}
