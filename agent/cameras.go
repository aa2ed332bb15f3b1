package agent

import (
	"context"

	"github.com/framedb/framedb/actors/ingest/intake"
	"github.com/framedb/framedb/actors/memory"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/capture"
	"github.com/framedb/framedb/internal/cameras/groups"
	"github.com/framedb/framedb/internal/lib/crashlog"
	"github.com/framedb/framedb/raftstore/state"
)

// groupKeeper is the service that maintains a cluster's consumer groups.
func groupKeeper(a *agent) memory.NewService {
	return func(name wire.ClusterName) memory.Service {
		// The trackers outlive the keeper's restarts, because they remember when each source got
		// its groups or moved away.
		var ofKeeper, ofRounds groups.SourceTracker

		return memory.Service{
			Part: crashlog.Keeper,
			Run: func(ctx context.Context, cluster *frames.Cluster) error {
				keeper := groups.Keeper{
					Cluster: cluster, Sources: func() groups.Sources { return ofKeeper.Read(a.store.View(), name) },
					Store: a.store, SumMetrics: a.cfg.SumGroupMetrics, Logger: a.log, Registerer: a.metrics,
				}
				keeper.Run(ctx)
				return nil
			},
			Events: func(v *state.View) string {
				if len(ofRounds.Read(v, name)) == 0 {
					return ""
				}
				return groups.Events
			},
		}
	}
}

// cameraInputs is the kind of input that runs cameras.
func cameraInputs(a *agent) (intake.Kind, error) {
	cameras, err := capture.New(capture.Config{
		Node: a.node, View: a.store.View, Logger: a.log, Registerer: a.metrics,
		FFmpeg: a.cfg.FFmpeg, HWAccel: a.cfg.FFmpegHWAccel, DirectRead: a.cfg.FFmpegDirectRead,
		Recorder: a.recorder, Consumers: &a.demand, Staleness: a.store.Isolation, Holds: a.host.Holds,
	})
	return cameras.InputOf, err
}
