package httpapi_test

import (
	"context"
	"net"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
)

func TestSynchronizeNoticesAVanishedAgent(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	vanished := proctest.Listen(t)
	defer vanished.Close()

	a := newAPI(t, func(cfg *httpapi.Config) {
		cfg.Node = "n9"
		cfg.Members = func() []wire.Member { return []wire.Member{{Name: "n1", Alive: true}} }
		cfg.Dial = func(ctx context.Context, _ string) (net.Conn, error) {
			if _, bounded := ctx.Deadline(); !bounded {
				t.Error("the dial has no time limit")
			}
			conn, err := net.Dial("tcp", vanished.Addr().String())
			if err == nil {
				testkit.Deafen(t, conn)
			}
			return conn, err
		}
	}).populate()

	// The limit of the whole request would give "context deadline exceeded".
	if got := a.post("/cluster/synchronize", `{"synchronize":true}`).want(t, 503).body; !strings.Contains(got, "i/o timeout") {
		t.Errorf("got %s, want the connection to time out", got)
	}
}
