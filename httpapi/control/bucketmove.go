package control

import (
	"cmp"
	"net/http"
	"net/url"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// moveBucket moves a bucket with one copy, and waits until that has ended. A move to the bucket's own node
// gives up the one in progress.
func (s *Service) moveBucket(c *gin.Context, p waitContext, old *wire.PersistentInstance, in wire.MoveStorage) (row wire.PersistentInstance, err error) {
	if err := s.checkBucketMove(c, old, in); err != nil {
		return row, err
	}

	switch {
	case in.To == old.Bodies.Node && (old.Move == nil || old.Move.To == in.To): // it has arrived
	case in.To == old.Bodies.Node:
		err = s.changeMove(c, old, nil)
	case old.Move != nil && old.Move.To == in.To:
	case in.To == s.cfg.Node:
		err = s.beginMove(c, old, in)
	default:
		// Only the new node knows its disk.
		uri := "/v1/storage/" + url.PathEscape(string(old.ID)) + "/move?local&wait=0s"
		if err = s.forward(c.Request, in.To, http.MethodPost, uri, in, &row); err == nil {
			s.catchUp(c.Request.Context(), row.ModifyIndex)
		}
	}
	if err != nil {
		return row, err
	}

	return s.awaitRow(c, p, *old, func(now *wire.PersistentInstance) bool { return now.Move == nil && now.Status.Phase == wire.PhaseReady })
}

func (s *Service) checkBucketMove(c *gin.Context, old *wire.PersistentInstance, in wire.MoveStorage) error {
	local, err := isLocal(c)
	if err != nil {
		return err
	}

	node := old.Bodies.Node
	switch {
	case in.To == "":
		return wire.InField("to", wire.Errorf(wire.CodeInvalidArgument, "bucket %s has one copy: give the node that gets it", old.ID))
	case in.Force:
		return wire.InField("force", wire.Errorf(wire.CodeInvalidArgument, "bucket %s has one copy, which a move needs: leave it out", old.ID))
	case in.To == node:
		return nil
	case in.From != "" && in.From != node:
		return wire.InField("from", wire.Errorf(wire.CodeInvalidArgument, "bucket %s is on node %s: leave it out", old.ID, node))
	case !s.Alive(in.To) || (local && in.To != s.cfg.Node):
		return wire.InField("to", wire.Errorf(wire.CodeNoLiveNode, "node %.100q is unknown or down: framedb node list shows the nodes", in.To))
	case !s.Alive(node):
		return wire.Errorf(wire.CodeNoLiveNode, "node %s, which has bucket %s, is down: start its agent, or move its disk and run framedb bucket adopt", node, old.ID)
	case old.Move != nil && old.Move.To == in.To:
		return nil
	case old.Move != nil && old.Move.From == node:
		return wire.Errorf(wire.CodeConflict, "bucket %s is moving to node %s: wait for that, or give it up with --to %s", old.ID, old.Move.To, node)
	case old.Move != nil && (old.Move.Stage != wire.MoveCleaning || s.Alive(old.Move.From)):
		return wire.Errorf(wire.CodeConflict, "bucket %s has just come to node %s: repeat the command when its check has ended", old.ID, node)
	case !old.Status.InFolder:
		return wire.Errorf(wire.CodeConflict, "the database of bucket %s is not in its folder: follow \"A bucket to move\" in docs/operations/disaster-recovery.md", old.ID)
	case old.Bodies.Set != "" && !in.Single:
		return wire.InField("single", wire.Errorf(wire.CodeConflict,
			"bucket %s is node %s's member of the set %s: give --single to take it out. The set's jobs and results then lack its objects", old.ID, node, old.Bodies.Set))
	}
	return nil
}

func (s *Service) beginMove(c *gin.Context, old *wire.PersistentInstance, in wire.MoveStorage) error {
	v := s.cfg.Store.View()
	node, found := v.Node(s.cfg.Node)
	if !found || node.Draining || s.cfg.Buckets == nil {
		return wire.InField("to", wire.Errorf(wire.CodeNoLiveNode, "node %s is draining, or takes no buckets: end the drain, or choose another", s.cfg.Node))
	}

	spec := old.StorageSpec
	spec.Bodies = &wire.Bodies{Node: s.cfg.Node, Engine: old.Bodies.Engine}
	if err := s.checkPodRoom(v, old.ID, &spec); err != nil {
		return err
	}
	if err := s.cfg.Buckets.Moves().CheckMoveHere(c.Request.Context(), old); err != nil {
		return err
	}

	move := &wire.BucketMove{From: old.Bodies.Node, To: s.cfg.Node, NodeTag: old.NodeTag, Single: in.Single, Stage: wire.MoveCopying}
	if !old.MayRunOn(node) {
		move.NodeTag = cmp.Or(node.AllTags()...)
	}
	return s.changeMove(c, old, move)
}

func (s *Service) changeMove(c *gin.Context, old *wire.PersistentInstance, move *wire.BucketMove) error {
	cmd := state.MoveBucket{ID: old.ID, CreateIndex: old.CreateIndex, Move: move}
	if old.Move != nil {
		cmd.StageIndex = old.Move.StageIndex
	}
	return s.ProposeAs(c, state.MoveBucket{ID: old.ID, Move: move}, cmd)
}
