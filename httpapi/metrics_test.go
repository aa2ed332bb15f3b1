package httpapi_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/framedb/framedb/client/wire"
)

// counters records its calls.
type counters struct {
	forgotten []wire.ClusterName
	mu        sync.Mutex
	reported  []string
}

func (c *counters) Decremented(cluster wire.ClusterName, by string, results []wire.Decremented) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reported = append(c.reported, fmt.Sprint(cluster, " ", by, " ", results))
}

func (c *counters) Forget(cluster wire.ClusterName, _ ...string) {
	c.forgotten = append(c.forgotten, cluster)
}

// Decrements are counted however they come, and failed ones are not.
func TestDecrementsAreCounted(t *testing.T) {
	t.Parallel()
	var c counters
	a, redis := withRedis(t, 1, func(cfg *httpapiConfig) { cfg.Counters = &c })
	key := wire.NewFrameKey("cam", 0, 0, 7).Count()
	if err := redis.Servers[0].Client().Set(t.Context(), key, 2, 0).Err(); err != nil {
		t.Fatal(err)
	}
	body := fmt.Sprintf(`{"decrements":[{"key":%q,"by":1},{"key":"ref__cam?0?0__8","by":1}]}`, key)
	a.do("POST", "/v1/frames/cam/decr", body).want(t, 200)
	a.do("POST", "/v1/frames/cam/decr", strings.ReplaceAll(body, "cam?", "dog?")).want(t, 400)

	l, err := net.Listen("unix", filepath.Join(t.TempDir(), "s"))
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- a.server.Serve(l) }()
	client := &http.Client{Transport: &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", l.Addr().String())
	}}}
	put := strings.Replace(body, "{", `{"source":"cam",`, 1)
	for path, body := range map[string]string{"frames/cam/decr": body, "leases/me/put-back": put} {
		res, err := client.Post("http://agent/v1/"+path, "application/json", strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		if res.Body.Close(); res.StatusCode != 200 {
			t.Errorf("%s: %s", path, res.Status)
		}
	}
	client.CloseIdleConnections()
	if err := a.server.Shutdown(t.Context()); err != nil {
		t.Error(err)
	}
	<-ended
	want := []string{"real http", "real socket", "real socket"}
	var got []string
	for _, line := range c.reported {
		got = append(got, strings.Join(strings.Fields(line)[:2], " "))
	}
	if !slices.Equal(got, want) {
		t.Errorf("told were %q, want %q", c.reported, want)
	}
}
