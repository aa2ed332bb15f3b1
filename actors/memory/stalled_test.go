package memory

import (
	"slices"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/sentinel"
)

func TestStalledSentinelsRestartOneAtATime(t *testing.T) {
	t.Parallel()
	stopFirst := func(in *Input) {
		in.Seen.Members[0].Sentinel.Running = false
		in.Seen.Members[0].Says = sentinel.Report{Err: errNotRunning}
	}

	for name, c := range map[string]struct {
		age    time.Duration
		events []func(*Input)
		want   []wire.Endpoint
	}{
		"an hour":                {-time.Hour, nil, []wire.Endpoint{sentinelAt(0)}},
		"a second":               {-time.Second, nil, nil},
		"while another restarts": {-time.Hour, []func(*Input){stopFirst}, nil},
		"beside a dead node":     {-time.Hour, []func(*Input){killMaster, stopFirst}, []wire.Endpoint{sentinelAt(1)}},
	} {
		in := healthy(3)
		for i := range in.Seen.Members {
			in.Seen.Members[i].Says.InfoAge = c.age
		}
		for _, event := range c.events {
			event(in)
		}

		var got []wire.Endpoint
		for _, action := range MakePlan(*in).Actions {
			if stop, ok := action.(stopSentinel); ok {
				got = append(got, stop.sentinel)
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got restarts of %v, want %v", name, got, c.want)
		}
	}
}
