package traffic

import (
	"context"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/internal/test/testkit/storetest"
)

// tally is a counter whose value a test can read.
type tally struct {
	prometheus.Counter
	n int
}

func (t *tally) Inc() { t.n++ }

func TestSeriesAssignsFaults(t *testing.T) {
	gone, disconnect := context.WithCancel(t.Context())
	disconnect()

	for name, c := range map[string]struct {
		outcome                Outcome
		status, client, server int
	}{
		"not modified":       {Answered, 304, 0, 0},
		"missing key":        {Failed(t.Context()), 404, 1, 0},
		"unsupported call":   {Failed(t.Context()), 501, 1, 0},
		"canceled request":   {Failed(gone), 503, 1, 0},
		"overloaded agent":   {Failed(t.Context()), 429, 0, 1},
		"truncated download": {Failed(t.Context()), 200, 0, 1},
		"panic":              {Answered, 500, 0, 1},
	} {
		var client, server tally
		s := NewMeter(storetest.New().View).Series("any", REST, Get)
		s.clientErrors, s.serverErrors = &client, &server

		s.Finish(c.outcome, c.status, 0)
		if client.n != c.client || server.n != c.server {
			t.Errorf("%s: got %d faults of the client and %d of the server, want %d and %d", name, client.n, server.n, c.client, c.server)
		}
	}
}
