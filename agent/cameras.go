package agent

import (
	"context"
	"time"

	"github.com/framedb/framedb/actors"
	"github.com/framedb/framedb/actors/ingest/intake"
	"github.com/framedb/framedb/actors/memory"
	"github.com/framedb/framedb/agent/cli/doctor"
	"github.com/framedb/framedb/agent/config"
	"github.com/framedb/framedb/agent/datadir"
	"github.com/framedb/framedb/agent/health"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/internal/cameras/capture"
	"github.com/framedb/framedb/internal/cameras/demand"
	"github.com/framedb/framedb/internal/cameras/groups"
	camerahealth "github.com/framedb/framedb/internal/cameras/health"
	"github.com/framedb/framedb/internal/cameras/recorder"
	"github.com/framedb/framedb/internal/cameras/recording"
	"github.com/framedb/framedb/internal/cameras/video"
	"github.com/framedb/framedb/internal/lib/crashlog"
	"github.com/framedb/framedb/internal/lib/freespace"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/routing/placement"
	"github.com/framedb/framedb/raftstore/state"
)

// This file connects internal/cameras to the store's parts. httpapi/cameras.go has its routes.

// cameraParts are the agent's parts for cameras, consumer groups and recordings.
type cameraParts struct {
	demand    demand.Consumers // tells cameras what the consumers are doing
	consumers *groups.Hub
	recorder  *recorder.Recorder
	pixels    camerahealth.RawPixels
}

// addCamerasToIntake makes cameras a kind of input, and announces ingested frames to their groups.
func addCamerasToIntake(a *agent, cfg *intake.Config) error {
	cameras, err := capture.New(capture.Config{
		Node: a.node, View: a.store.View, Logger: a.log, Registerer: a.metrics,
		FFmpeg: a.cfg.FFmpeg, HWAccel: a.cfg.FFmpegHWAccel, DirectRead: a.cfg.FFmpegDirectRead,
		Recorder: a.recorder, Consumers: &a.demand, Staleness: a.store.Isolation, Holds: a.host.Holds,
	})
	if err != nil {
		return err
	}

	cfg.Kinds = append(cfg.Kinds, cameras.InputOf)
	cfg.Groups = func(to *frames.Cluster, source wire.SourceID) *frames.LaneGroups {
		return groups.ForLane(a.store.View(), to, source)
	}
	return nil
}

func addCamerasToActors(a *agent, cfg *actors.Config) {
	cfg.Record = a.record
	cfg.Services = append(cfg.Services, groupKeeper(a))
}

func addCamerasToAPI(a *agent, cfg *httpapi.Config) {
	cfg.FFmpeg, cfg.ThumbnailTimeout = a.cfg.FFmpeg, config.ExtraOf(&a.cfg).ThumbnailTimeout
	cfg.Consumers, cfg.Groups = a.consumers, a.consumers
	cfg.Unstored, cfg.DiscardUnstored = a.recorder.Unstored, a.recorder.Discard
}

func registerCameraHealth(a *agent) {
	a.pixels.Node, a.pixels.LocalLimit = a.node, a.ingest.localLimit
	node := &camerahealth.Node{
		Name: a.node, View: a.store.View, Members: a.members, Inputs: a.ingest.intake.Inputs, Pixels: &a.pixels,
	}

	a.health.Register(node.Findings)
	a.metrics.MustRegister(node) // it describes no metric, so it collides with none
}

func addCamerasToDoctor(cfg *doctor.Config) {
	options := video.Options{FFmpeg: cfg.FFmpeg, HWAccel: cfg.HWAccel}
	cfg.CheckFFmpeg = func(ctx context.Context) error { return video.Check(ctx, options) }
}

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
			return a.space.Usage(ctx, p) // a.space is set before the recorder runs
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

// openConsumers starts the hub that delivers frames to consumers. The hub stops after the
// API, which holds the consumers' connections.
func openConsumers(_ context.Context, a *agent) error {
	pool := clusterpool.New(frames.Config{Password: a.password, Sentinels: a.sentinels, Logger: a.log}, nil)
	a.consumers = groups.New(groups.Config{
		Node: a.node, View: a.store.View, Path: pool.Get, Memory: a.frames, Logger: a.log, Registerer: a.metrics, Crashes: a.crashes,
		ReadLocal: a.local.readForConsumer, Store: a.store, CatchUp: a.store.CatchUp, Demand: &a.demand,
	})
	ctx, cancel := context.WithCancel(context.Background())
	expiring := a.background("group records", func() error {
		a.consumers.ExpireRecords(ctx, func() bool { return a.store.Status().IsLeader })
		return nil
	})
	a.lifecycle.started("consumers", func(stop context.Context) error {
		cancel()
		a.consumers.Close()
		pool.Close()
		return wait(stop, expiring)
	})
	return nil
}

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

// placeCameras lets groups follow a moved source, and lets a node try a camera before it gets it.
func placeCameras(_ context.Context, a *agent) error {
	a.mover.Groups = a.consumers
	a.host.DiskFull, a.host.Trials = a.lacksSpace, placement.NewTrials(a.seesPicture)

	a.lifecycle.started("trials of cameras", func(context.Context) error {
		a.host.Trials.Close()
		return nil
	})
	return nil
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
