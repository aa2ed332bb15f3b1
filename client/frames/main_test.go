package frames_test

import (
	"context"
	"io"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

func TestMain(m *testing.M) {
	redis.SetLogger(quietLogger{}) // go-redis logs every failed dial
	testkit.RunAndCheckLeaks(m)
}

type quietLogger struct{}

func (quietLogger) Printf(context.Context, string, ...any) {}

const source = wire.SourceID("cam-1")

func open(t testing.TB, cfg frames.Config, members []wire.Instance) *frames.Cluster {
	t.Helper()
	cfg.Password = redistest.Password
	if cfg.RetryFor == 0 {
		cfg.RetryFor = time.Minute // failovers take long on a loaded machine
	}
	c := frames.New(cfg, "c1", members)
	t.Cleanup(func() { mustClose(t, c) })
	return c
}

// single starts a Redis without replicas and returns a plain client and a Cluster for it.
func single(t testing.TB) (*redis.Client, *frames.Cluster) {
	t.Helper()
	servers := redistest.StartCluster(t, 1)
	return servers.Servers[0].Client(), open(t, frames.Config{}, servers.Members("c1"))
}

func mustClose(t testing.TB, c io.Closer) {
	t.Helper()
	if err := c.Close(); err != nil {
		t.Errorf("Close: %v", err)
	}
}

// proxied is a cluster of one member that is reached through a proxy.
func proxied(t *testing.T) (*redistest.Server, *redistest.Proxy, []wire.Instance) {
	t.Helper()
	server := redistest.Start(t)
	proxy := redistest.NewProxy(t, server.Endpoint)
	// A Sentinel with a wrong password always reports its configured master.
	sentry := redistest.StartSentinel(t, proxy.Endpoint, 1, "wrong")
	return server, proxy, []wire.Instance{{
		ID: "c1-redis-node-0", Cluster: "c1", Host: proxy.Host, Port: proxy.Port, SentinelPort: sentry.Port,
	}}
}

func put(t testing.TB, c *frames.Cluster, pairs ...string) {
	t.Helper()
	var ps []frames.Pair
	for i := 0; i < len(pairs); i += 2 {
		ps = append(ps, frames.Pair{Key: pairs[i], Value: []byte(pairs[i+1])})
	}
	if err := c.Put(t.Context(), ps, frames.PutOptions{}); err != nil {
		t.Fatalf("Put: %v", err)
	}
}

func timeoutContext(t testing.TB, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}
