package capture

import (
	"log/slog"
	"testing"

	"github.com/framedb/framedb/actors/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

func TestMain(m *testing.M) { testkit.RunAndCheckLeaks(m) }

// fixedRoute is a router that gives each source the same route.
type fixedRoute ingest.Route

func (r fixedRoute) Route(wire.SourceID) (ingest.Route, error) { return ingest.Route(r), nil }

func newCameras(t *testing.T, cfg Config) *Cameras {
	t.Helper()
	cfg.Node, cfg.Logger = "n1", slog.New(slog.DiscardHandler)
	cameras, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return cameras
}

// newService returns a service that does not run, and so stores no frame.
func newService(t *testing.T, router ingest.Router) *ingest.Service {
	t.Helper()
	service, err := ingest.New(ingest.Config{Router: router, Agent: "n1", SpoolDir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	return service
}

// newRun returns the run of a camera that is not connected.
func newRun(t *testing.T, route ingest.Route) *cameraRun {
	t.Helper()
	f := input{cameras: newCameras(t, Config{})}.NewFetcher(newService(t, fixedRoute(route)), "cam")
	return &cameraRun{fetcher: f.(*fetcher), backlog: make(chan cameraFrame, cameraBacklog)}
}
