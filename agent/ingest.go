package agent

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/framedb/framedb/actors/ingest"
	"github.com/framedb/framedb/actors/ingest/intake"
	"github.com/framedb/framedb/agent/datadir"
	"github.com/framedb/framedb/agent/health"
	"github.com/framedb/framedb/client/frames"
	client "github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/ingestapi"
	"github.com/framedb/framedb/internal/cameras/groups"
	"github.com/framedb/framedb/internal/cameras/recorder"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/routing/placement"
	"github.com/framedb/framedb/raftstore/state"
)

// ingestFlush is how long shutdown keeps writing buffered frames before it spools the
// rest. Both steps must fit in stopTimeout.
const ingestFlush = 2 * time.Second

// ingestAdapter connects the ingest service to the REST API.
type ingestAdapter struct {
	*ingest.Service
	node   wire.NodeName
	intake *intake.Intake
	queues *findings.Board

	memoryLimit, localLimit int64 // see wire.IngestStatus
}

var _ ingestapi.Ingest = ingestAdapter{}

// openIngest starts ingestion once the log is replayed; until then the store shows
// outdated mappings. Ingestion stops after the API, which delivers most frames, and before
// the connections that it writes to.
func openIngest(_ context.Context, a *agent) error {
	a.ingest.node = a.node
	a.ingest.memoryLimit = a.cfg.IngestMemoryBytes
	a.ingest.queues = new(findings.Board)
	a.host.Holds = &placement.Holds{Node: a.node, View: a.store.View, CatchUp: a.store.CatchUp}
	cameras, err := cameraInputs(a)
	if err != nil {
		return err
	}

	a.ingest.intake = intake.New(intake.Config{
		Node: a.node, Password: a.password, View: a.store.View, Sentinels: a.sentinels, Objects: a.objects.Store, Memory: a.frames, Logger: a.log,
		Swapper: a.objects.Swapper, Kinds: []intake.Kind{cameras},
		Groups: func(to *frames.Cluster, source wire.SourceID) *frames.LaneGroups {
			return groups.ForLane(a.store.View(), to, source)
		},
	})
	a.ingest.Service, err = ingest.New(ingest.Config{
		Router: a.ingest.intake, Agent: a.node, SpoolDir: a.dir.Join(datadir.SpoolDir), Keeps: a.keepsDir,
		MemoryBytes: a.cfg.IngestMemoryBytes, SpoolBytes: a.cfg.IngestSpoolBytes, SpoolAge: a.cfg.IngestSpoolAge,
		SpoolDiskLimit: spoolLimit(a), SyncEvery: a.cfg.IngestSyncEvery, SpillAfter: a.cfg.IngestSpillAfter,
		FlushFor: ingestFlush, Logger: a.log, Registerer: a.metrics,
		PostFindings: a.ingest.queues.Post,
	})
	if err != nil {
		return err
	}
	stopIngest := a.startLoop("ingest", func(ctx context.Context) error {
		if a.store.WaitReady(ctx) != nil {
			return nil // shutting down
		}
		return a.ingest.Run(ctx)
	})
	stopFetching := a.startLoop("inputs", func(ctx context.Context) error {
		if a.awaitLevel(ctx) && a.store.WaitReady(ctx) == nil {
			a.ingest.intake.Fetch(ctx, a.ingest.Service)
		}
		return nil
	})
	a.lifecycle.started("ingest", func(stop context.Context) error {
		err := errors.Join(stopFetching(stop), stopIngest(stop))
		a.ingest.intake.Close()
		return err
	})
	return nil
}

// Known implements ingestapi.Ingest.
func (a ingestAdapter) Known(source wire.SourceID) error {
	_, err := a.intake.Route(source)
	return err
}

// Hold implements ingestapi.Ingest.
func (a ingestAdapter) Hold(n int64) (ingestapi.Hold, error) {
	g, err := a.Admit(n)
	if err != nil {
		return nil, err
	}
	return &reservation{a.Service, g}, nil
}

// reservation is the memory reserved for a request body.
type reservation struct {
	service *ingest.Service
	*ingest.Grant
}

func (h *reservation) Grow(b []byte, n int) ([]byte, error) { return h.service.Grow(h.Grant, b, n) }

// Take implements ingestapi.Ingest.
func (a ingestAdapter) Take(ctx context.Context, source wire.SourceID, frames []client.Frame, level client.Level, held ingestapi.Hold) ([]client.Result, error) {
	return a.Ingest(ctx, source, frames, ingest.Options{Level: level, Grant: held.(*reservation).Grant})
}

// IngestStatus implements ingestapi.Ingest.
func (a ingestAdapter) IngestStatus() wire.IngestStatus {
	st := a.Service.Status()
	out := wire.IngestStatus{Node: a.node, MemoryBytes: st.MemoryBytes, SpoolFrames: st.SpoolFrames, SpoolBytes: st.SpoolBytes, Lanes: []wire.IngestLane{}, Inputs: a.intake.Inputs()}
	out.MemoryLimit, out.LocalLimit = a.memoryLimit, a.localLimit
	for _, l := range a.Lanes() {
		lane := wire.IngestLane{
			Source: l.Source, Target: string(l.Target), Frames: l.Frames, Bytes: l.Bytes,
			MemoryFrames: l.MemoryFrames, SpoolFrames: l.SpoolFrames, SpoolBytes: l.SpoolBytes, Trouble: l.Trouble,
		}
		if !l.Oldest.IsZero() {
			lane.LagMS = time.Since(l.Oldest).Milliseconds()
		}
		out.LagMS = max(out.LagMS, lane.LagMS)
		out.Lanes = append(out.Lanes, lane)
	}
	return out
}

// degraded describes the sources whose frames cannot be fetched or stored.
func (a ingestAdapter) degraded() []string {
	var problems []string
	for _, in := range a.intake.Inputs() {
		if in.Trouble != "" && in.Camera == nil {
			problems = append(problems, fmt.Sprintf("ingest: no frames of source %s can be fetched on node %s: %s", in.Source, a.node, in.Trouble))
		}
	}
	for _, t := range a.Service.Status().Trouble {
		problems = append(problems, fmt.Sprintf("ingest: frames of source %s for %s wait on node %s: %s", t.Source, t.Target, a.node, t.Reason))
	}
	if more := len(problems) - health.MaxListedSources; more > 0 {
		problems = append(problems[:health.MaxListedSources], fmt.Sprintf("ingest: %d more sources have problems on node %s", more, a.node))
	}
	return problems
}

// keepsDir reports whether no file of a directory may be moved or deleted.
func (a *agent) keepsDir(dir string) bool {
	return a.dir.IsAgentDir(dir) || a.buckets.Links().Shows(context.Background(), dir)
}

// openConsumers starts the hub that delivers frames to consumers. The hub stops after the
// API, which holds the consumers' connections.
func openConsumers(_ context.Context, a *agent) error {
	pool := clusterpool.New(frames.Config{Password: a.password, Sentinels: a.sentinels, Logger: a.log}, nil)
	a.local = newLocalReader(a)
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
		a.local.peerClient.CloseIdleConnections()
		return wait(stop, expiring)
	})
	return nil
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
