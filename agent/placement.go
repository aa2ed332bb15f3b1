package agent

import (
	"context"

	"github.com/framedb/framedb/agent/health"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/routing/placement"
	"github.com/framedb/framedb/raftstore"
)

// openMover prepares the moves of placed sources. An actor runs them.
func openMover(_ context.Context, a *agent) error {
	pool := clusterpool.New(frames.Config{Password: a.password, Sentinels: a.sentinels, Logger: a.log}, nil)
	a.mover = &placement.Mover{
		Planner: placement.NewPlanner(a.driver.Name(), a.members, pool),
		Store:   a.store, Network: agentCalls{a}, Logger: a.log,
		Leader: a.isLeader, MayTakeOver: a.store.MayTakeOver,
		Answers:   func(ctx context.Context, n *wire.Node) bool { return n.Name == a.node || a.store.Answers(ctx, n.Name) },
		ServesAPI: a.apiResponds,
	}

	a.host.View, a.host.Ingest = a.store.View, a.ingest.IngestStatus
	a.host.DiskFull = func() bool { return health.DiskFull(a.cfg.DataDir, a.store) }
	a.host.Disk = &placement.Disk{Write: a.dir.Probe}
	a.host.APIAnswers, a.host.RedisAnswers, a.host.SentinelAnswers = a.apiAnswers, a.redisAnswers, a.sentinelAnswers
	a.host.Mover = a.mover

	a.lifecycle.started("connections for placement", func(context.Context) error {
		pool.Close()
		return nil
	})
	return nil
}

// The API finds this in its field Raft by a type assertion.
var _ placement.Raft = (*raftstore.Store)(nil)

// agentCalls is a placement.Network that reaches this agent without a connection.
type agentCalls struct{ *agent }

func (a agentCalls) Call(ctx context.Context, to wire.NodeName, request []byte) ([]byte, error) {
	if to == a.node {
		return a.host.Handler(a.actors.Handle)(ctx, request)
	}
	return a.store.Call(ctx, to, request)
}
