package intake

import (
	"context"
	"log/slog"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/framedb/framedb/actors/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/testkit/polltest"
	"github.com/framedb/framedb/raftstore/state"
)

func TestCameraRunsOnlyWhileItsOwnerIsConfirmed(t *testing.T) {
	b := newFixture(t)
	var staleness atomic.Int64
	b.cfg.FFmpeg, b.cfg.Staleness = filepath.Join(t.TempDir(), "absent"), func() time.Duration { return time.Duration(staleness.Load()) }
	b.do(state.PutIngestion{Source: "cam", Spec: wire.IngestionSpec{Camera: &wire.IngestCamera{URL: "rtsp://127.0.0.1:9/main"}}})
	if got := b.inputs(b.state.View()); len(got) != 0 {
		t.Errorf("nobody owns the cluster, and the inputs are %+v", got)
	}
	b.do(state.AssignOwner{Item: state.Item{Cluster: "c1"}, Owner: "n1"})
	service, err := ingest.New(ingest.Config{Router: b, Agent: "n1", SpoolDir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { defer close(done); b.Fetch(ctx, service) }()
	defer func() { cancel(); <-done }()
	for i, cause := range []string{"ffmpeg is not installed on n1", "the leader is unreachable", "ffmpeg is not installed on n1"} {
		staleness.Store(int64(i%2) * int64(maxStaleness))
		polltest.Until(t, cause, polltest.Holds(func() bool {
			inputs := b.Inputs()
			return len(inputs) == 1 && inputs[0].Camera.Cause == cause
		}))
	}
}
