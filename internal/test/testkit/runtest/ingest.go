package runtest

import (
	"context"
	"testing"

	"github.com/framedb/framedb/actors/ingest"
	"github.com/framedb/framedb/actors/ingest/intake"
	"github.com/framedb/framedb/client/frames"
	client "github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/httpapi/ingestapi"
	"github.com/framedb/framedb/internal/cameras/groups"
)

// ingestAdapter connects the ingest service to the API, as the agent does.
type ingestAdapter struct {
	*ingest.Service
	router *intake.Intake
}

// startIngest stores frames until the test ends. It fetches from no input.
func startIngest(t *testing.T, api *httpapi.Config) ingestapi.Ingest {
	t.Helper()
	router := intake.New(intake.Config{
		Node: api.Node, Password: api.Password, View: api.Store.View,
		Sentinels: api.Sentinels, Objects: api.Objects.Store, Logger: api.Logger,
		Groups: func(to *frames.Cluster, source wire.SourceID) *frames.LaneGroups {
			return groups.ForLane(api.Store.View(), to, source)
		},
	})
	t.Cleanup(router.Close)

	service, err := ingest.New(ingest.Config{Router: router, Agent: api.Node, SpoolDir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	background(t, func(ctx context.Context) {
		if err := service.Run(ctx); err != nil {
			t.Errorf("ingestion has failed: %v", err)
		}
	})
	return ingestAdapter{service, router}
}

func (a ingestAdapter) Known(source wire.SourceID) error {
	_, err := a.router.Route(source)
	return err
}

func (a ingestAdapter) Hold(n int64) (ingestapi.Hold, error) {
	grant, err := a.Admit(n)
	if err != nil {
		return nil, err
	}
	return &reservation{a.Service, grant}, nil
}

func (a ingestAdapter) Take(ctx context.Context, source wire.SourceID, batch []client.Frame, level client.Level, held ingestapi.Hold) ([]client.Result, error) {
	return a.Ingest(ctx, source, batch, ingest.Options{Level: level, Grant: held.(*reservation).Grant})
}

func (ingestAdapter) IngestStatus() wire.IngestStatus { return wire.IngestStatus{} }

// reservation is the memory reserved for a request body.
type reservation struct {
	service *ingest.Service
	*ingest.Grant
}

func (r *reservation) Grow(b []byte, n int) ([]byte, error) { return r.service.Grow(r.Grant, b, n) }
