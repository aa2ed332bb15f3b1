package reach

import (
	"context"
	"net"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
)

func TestFindTellsAMissingRouteFromAnOutage(t *testing.T) {
	listener, err := net.Listen("tcp", proctest.Loopback()+":0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()

	// Nothing can listen at port 0.
	listening, closed := listener.Addr().String(), "127.0.0.1:0"

	for name, c := range map[string]struct {
		before, after string
		probe         error
		isCanceled    bool
		want          Route
	}{
		"the server accepts":           {listening, listening, wire.ErrUnavailable, false, Direct},
		"only the agent reaches it":    {closed, closed, nil, false, ThroughAgent},
		"it is down":                   {closed, closed, wire.ErrUnavailable, false, Unknown},
		"the agent does not know it":   {closed, closed, wire.ErrNotFound, false, Unknown},
		"it starts during the probe":   {closed, listening, nil, false, Direct},
		"the caller gives up too soon": {closed, listening, nil, true, Unknown},
	} {
		ctx, cancel := context.WithCancel(t.Context())
		addresses := []string{c.before}
		got := Find(ctx, addresses, func(context.Context) error {
			addresses[0] = c.after
			if c.isCanceled {
				cancel()
			}
			return c.probe
		})
		cancel()

		if got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
