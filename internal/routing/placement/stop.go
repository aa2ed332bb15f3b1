package placement

import (
	"context"

	"github.com/framedb/framedb/client/wire"
)

// StopCamera is the last step before the proposal of a user's move. If the move takes a camera to
// another node, it waits until the former node has stopped that camera.
//
// A node that does not confirm within a few seconds does not prevent the move, because users must
// be able to take a camera off a broken node.
func (p *Planner) StopCamera(ctx context.Context, source wire.SourceID, tag wire.NodeTag, to wire.ClusterName) {
	raft := p.verdicts.raft
	if raft == nil {
		return
	}

	v := raft.View()
	m, mapped := v.Mapping(source, tag)
	target, exists := v.Cluster(to)
	if !mapped || !exists || m.Stage != nil || !LeadsCamera(v, source, tag) {
		return
	}
	if target.NodeTag != tag || target.Status.Phase == wire.PhaseRemoving {
		return // the store refuses the move
	}

	row, _ := v.Ingestion(source)
	from := v.CameraNode(row)
	if from == target.Status.Owner || !p.fleet(v).alive[from] {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()

	// Without a leader the move would fail, and the camera could not learn that it stays.
	if raft.CatchUp(ctx) == nil {
		_, _ = ask[struct{}](ctx, raft, from, request{Stop: &stopOrder{source, m.ModifyIndex}})
	}
}
