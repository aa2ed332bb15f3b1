package httpapi

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/framedb/framedb/internal/test/testkit/memnet"
)

func TestShutdownWaitsForRequestsButNotForUnusedConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New()
		l, err := network.Host("agent").Listen("agent:5000")
		if err != nil {
			t.Fatal(err)
		}

		cfg := Config{Logger: slog.New(slog.DiscardHandler)}
		server := cfg.newHTTPServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			time.Sleep(time.Second)
			io.WriteString(w, "answer")
		}))
		go server.Serve(l)

		dial := func() io.ReadWriter {
			c, err := network.Host("program").Dial(t.Context(), "agent:5000")
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { c.Close() })
			return c
		}
		dial()
		used := dial()
		io.WriteString(used, "GET / HTTP/1.1\r\nHost: agent\r\n\r\n")
		synctest.Wait()

		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		if err := server.Shutdown(ctx); err != nil {
			t.Errorf("got %v, want an orderly end", err)
		}
		if response, _ := io.ReadAll(used); !strings.HasSuffix(string(response), "answer") {
			t.Errorf("got %q, want the whole response", response)
		}
	})
}
