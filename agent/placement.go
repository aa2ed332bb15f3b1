package agent

import (
	"context"

	"github.com/framedb/framedb/agent/health"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/recording"
	"github.com/framedb/framedb/internal/cameras/video"
	"github.com/framedb/framedb/internal/lib/freespace"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/routing/placement"
	"github.com/framedb/framedb/raftstore"
)

// openMover prepares the moves of placed sources. An actor runs them.
func openMover(_ context.Context, a *agent) error {
	pool := clusterpool.New(frames.Config{Password: a.password, Sentinels: a.sentinels, Logger: a.log}, nil)
	a.mover = &placement.Mover{
		Planner: placement.NewPlanner(a.driver.Name(), a.members, pool),
		Store:   a.store, Groups: a.consumers, Network: agentCalls{a}, Logger: a.log,
		Leader: a.isLeader, MayTakeOver: a.store.MayTakeOver,
		Answers:   func(ctx context.Context, n *wire.Node) bool { return n.Name == a.node || a.store.Answers(ctx, n.Name) },
		ServesAPI: a.apiResponds,
	}

	a.host.View, a.host.Ingest, a.host.DiskFull = a.store.View, a.ingest.IngestStatus, a.lacksSpace
	a.host.Disk = &placement.Disk{Write: a.dir.Probe}
	a.host.APIAnswers, a.host.RedisAnswers, a.host.SentinelAnswers = a.apiAnswers, a.redisAnswers, a.sentinelAnswers
	a.host.Mover, a.host.Trials = a.mover, placement.NewTrials(a.seesPicture)

	a.lifecycle.started("connections for placement", func(context.Context) error {
		a.host.Trials.Close()
		pool.Close()
		return nil
	})
	return nil
}

// The API finds this in its field Raft by a type assertion, because programs give it the store there too.
var _ placement.Raft = (*raftstore.Store)(nil)

// agentCalls is a placement.Network that reaches this agent without a connection.
type agentCalls struct{ *agent }

func (a agentCalls) Call(ctx context.Context, to wire.NodeName, request []byte) ([]byte, error) {
	if to == a.node {
		return a.host.Handler(a.actors.Handle)(ctx, request)
	}
	return a.store.Call(ctx, to, request)
}

// lacksSpace reports whether the disk is full, or too full to record a camera.
func (a *agent) lacksSpace() bool {
	disk, _ := freespace.Of(a.cfg.DataDir)
	return health.DiskFull(a.cfg.DataDir, a.store) || disk.Free < recording.MinFree
}

// seesPicture connects once to the camera of a source, and reports whether a whole picture arrives.
// It selects frames as the camera does, because that may be why none arrives.
func (a *agent) seesPicture(ctx context.Context, source wire.SourceID) (sees bool) {
	v := a.store.View()
	row, found := v.Ingestion(source)
	if !found || row.Camera == nil {
		return false
	}
	address, _ := v.Camera(source)

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	camera := video.Camera{
		Address: address, Trust: video.TrustOf(row.Camera), RecordOnly: row.Record != nil && row.Record.Only,
		Options: video.Options{FFmpeg: a.cfg.FFmpeg, HWAccel: a.cfg.FFmpegHWAccel, FPS: row.FPS, Keyframes: row.Keyframes, Sizes: []string{"64x64"}},
		Failed:  func(*video.Failure) { cancel() },
		Deliver: func(f video.Frame, _ string) {
			f.Release()
			if !f.Damaged {
				sees = true
				cancel()
			}
		},
	}

	camera.Run(ctx)
	return sees
}
