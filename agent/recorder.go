package agent

import (
	"context"
	"time"

	"github.com/framedb/framedb/actors/recorder"
	"github.com/framedb/framedb/agent/internal/datadir"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/frames/clusterpool"
	"github.com/framedb/framedb/raftstore/state"
)

// recorderFlush is how long shutdown keeps uploading the last segments.
const recorderFlush = 2 * time.Second

// openRecorder comes before ingestion, so that the last segments of its cameras are uploaded
// at shutdown.
func openRecorder(_ context.Context, a *agent) error {
	pool := clusterpool.New(frames.Config{Password: a.password, Sentinels: a.sentinels, Logger: a.log}, nil)
	a.recorder = recorder.New(recorder.Config{
		Node: a.node, Dir: a.dir.Join(datadir.RecordingDir), DiskLimit: spoolLimit(a), View: a.store.View, Store: a.objects.Store,
		Alive: a.alive, Logger: a.log, Registerer: a.metrics, Crashes: a.crashes, Clocks: a.clocks,
		Cluster: func(name wire.ClusterName) (*frames.Cluster, error) { return pool.Get(a.store.View(), name) },
		Usage: func(ctx context.Context, p *wire.PersistentInstance) (float64, float64, error) {
			return a.space.usage(ctx, p) // a.space is set before the recorder runs
		},
	})
	a.lifecycle.started("last segments", func(ctx context.Context) error {
		pool.Close()
		if a.registered.Load() { // a stale store would make their instances look removed
			ctx, cancel := context.WithTimeout(ctx, recorderFlush)
			defer cancel()
			a.recorder.Flush(ctx)
		}
		return nil
	})
	return nil
}

// record is the job of the recorder actor.
func (a *agent) record(ctx context.Context) {
	groups := recorder.Groups{Open: a.consumers.Open, Remove: func(ctx context.Context, name wire.GroupName) error {
		_, err := a.consumers.RemoveGroup(ctx, name, func() error {
			_, err := a.store.Propose(ctx, "", state.RemoveGroup{Name: name})
			return err
		})
		return err
	}}
	a.recorder.Run(ctx, groups, a.ingest.Quota())
}
