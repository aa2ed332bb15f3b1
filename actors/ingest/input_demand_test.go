package ingest

import (
	"context"
	"testing"

	"github.com/framedb/framedb/client/wire"
)

func TestRouteSkipsOnlyIfGroupsAreTheOnlyReaders(t *testing.T) {
	var cluster struct {
		Destination
		skipper
	}
	grouped := Target{Groups: true, Destination: cluster}

	for name, r := range map[string]Route{
		"only groups":           {Targets: []Target{grouped}},
		"no groups":             {Targets: []Target{{Destination: cluster}}},
		"two clusters":          {Targets: []Target{grouped, grouped}},
		"the mapping's count":   {Targets: []Target{{Groups: true, Destination: cluster, RefCount: new(int64(2))}}},
		"the ingestion's count": {Targets: []Target{grouped}, Settings: Settings{RefCount: 2}},
	} {
		if _, got := r.skipper(); got != (name == "only groups") {
			t.Errorf("%s: got %v, want %v", name, got, !got)
		}
	}
}

// unreachableSkipper is a destination whose cluster is down.
type unreachableSkipper struct{ Destination }

func (unreachableSkipper) Skip(context.Context, wire.SourceID, int, []string) ([]string, bool, error) {
	return nil, false, wire.ErrUnavailable
}

func TestCameraDropsSkippedFramesThatItsClusterCannotCount(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, nil)
	fx.routes.set(source, Settings{OnDemand: true}, Target{Groups: true, Destination: unreachableSkipper{fx.memory}})
	c := &cameraFetcher{Fetcher: &Fetcher{Service: fx.service, Source: source}}

	c.countSkipped(t.Context(), 3)
	if got := c.Status().Camera; got.Dropped != 3 || got.Skipped != 0 {
		t.Errorf("got %+v, want 3 dropped frames and no skipped one", got)
	}
}
