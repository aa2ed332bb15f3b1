package capture

import (
	"context"
	"testing"

	"github.com/framedb/framedb/actors/ingest"
	"github.com/framedb/framedb/client/wire"
)

func TestRouteSkipsOnlyIfGroupsAreTheOnlyReaders(t *testing.T) {
	var cluster struct {
		ingest.Destination
		skipper
	}
	grouped := ingest.Target{Groups: true, Destination: cluster}

	for name, r := range map[string]ingest.Route{
		"only groups":           {Targets: []ingest.Target{grouped}},
		"no groups":             {Targets: []ingest.Target{{Destination: cluster}}},
		"two clusters":          {Targets: []ingest.Target{grouped, grouped}},
		"the mapping's count":   {Targets: []ingest.Target{{Groups: true, Destination: cluster, RefCount: new(int64(2))}}},
		"the ingestion's count": {Targets: []ingest.Target{grouped}, Settings: ingest.Settings{RefCount: 2}},
	} {
		if _, got := skipperOf(&r); got != (name == "only groups") {
			t.Errorf("%s: got %v, want %v", name, got, !got)
		}
	}
}

// unreachableSkipper is a destination whose cluster is down.
type unreachableSkipper struct{ ingest.Destination }

func (unreachableSkipper) Skip(context.Context, wire.SourceID, int, []string) ([]string, bool, error) {
	return nil, false, wire.ErrUnavailable
}

func TestCameraDropsSkippedFramesThatItsClusterCannotCount(t *testing.T) {
	t.Parallel()
	c := newRun(t, ingest.Route{
		Settings: ingest.Settings{OnDemand: true}, Targets: []ingest.Target{{Groups: true, Destination: unreachableSkipper{}}},
	})

	c.countSkipped(t.Context(), 3)
	if got := c.current().Camera; got.Dropped != 3 || got.Skipped != 0 {
		t.Errorf("got %+v, want 3 dropped frames and no skipped one", got)
	}
}
