package ingest

import "testing"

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
