package agent

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/framedb/framedb/actors/ingest"
	"github.com/framedb/framedb/actors/ingest/intake"
	"github.com/framedb/framedb/agent/datadir"
	client "github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/ingestapi"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/routing/placement"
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
	cfg := intake.Config{
		Node: a.node, Password: a.password, View: a.store.View, Sentinels: a.sentinels, Objects: a.objects.Store, Memory: a.frames, Logger: a.log,
		Swapper: a.objects.Swapper,
	}
	if err := addCamerasToIntake(a, &cfg); err != nil {
		return err
	}
	a.ingest.intake = intake.New(cfg)

	var err error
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
	if more := len(problems) - findings.MaxListedSources; more > 0 {
		problems = append(problems[:findings.MaxListedSources], fmt.Sprintf("ingest: %d more sources have problems on node %s", more, a.node))
	}
	return problems
}

// keepsDir reports whether no file of a directory may be moved or deleted.
func (a *agent) keepsDir(dir string) bool {
	return a.dir.IsAgentDir(dir) || a.buckets.Links().Shows(context.Background(), dir)
}
