package buckets

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// haltStreams returns the address of a proxy that passes only the first bytes of each stream of puts.
// cut ends the proxy and its connections, as the agent's death would.
func haltStreams(t *testing.T, a *agenttest.Agent, passed int64) (addr string, cut func()) {
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: a.Addr()})
	forward.ErrorHandler = func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) }

	// A client that learns of the unix socket would leave the proxy.
	status, err := a.Client().Status(t.Context())
	agenttest.Must(t, err)
	status.Socket = ""

	rest, silence := io.Pipe()
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/status" {
			json.NewEncoder(w).Encode(status)
			return
		}
		if strings.HasSuffix(r.URL.Path, "/put-many") {
			r.Body = io.NopCloser(io.MultiReader(io.LimitReader(r.Body, passed), rest))
		}
		forward.ServeHTTP(w, r)
	}))

	cut = func() {
		silence.Close()
		proxy.Close()
	}
	t.Cleanup(cut)
	return proxy.URL, cut
}

func TestObjectPutOfAFolderFailsWithItsAgentAndIsCompletedLater(t *testing.T) {
	t.Parallel()
	const count, size = 400, 1000
	a := agenttest.Start(t, agenttest.AnonymousAdmin) // for the proxy
	a.Framedb("bucket create corpus", 0)

	files := t.TempDir()
	name := func(i int) string { return fmt.Sprintf("%03d", i) }
	for i := range count {
		agenttest.Must(t, os.WriteFile(filepath.Join(files, name(i)), testkit.Noise("in/"+name(i), size), 0o600))
	}

	// The agent commits the first 256 objects, and dies while it holds some more.
	addr, cut := haltStreams(t, a, count*size)
	var out agenttest.Log
	ctx, cancel := context.WithTimeout(t.Context(), testkit.PollTimeout)
	defer cancel()
	put := a.Command(ctx, agenttest.Binary(), "object", "put", "corpus/in/", files, "--addr", addr)
	put.Stdout, put.Stderr = &out, &out
	agenttest.Must(t, put.Start())

	testkit.Eventually(t, func() error {
		if err := checkCorpus(a, "in/"+name(0), size); err != nil {
			return fmt.Errorf("%w; the command has printed %.1000q", err, out.All())
		}
		return nil
	})
	a.Kill()
	cut()
	put.Wait()
	if code := put.ProcessState.ExitCode(); code != 5 {
		t.Fatalf("got the exit code %d and %.1000q, want 5", code, out.All())
	}
	agenttest.Must(t, agenttest.ContainsAll(out.All(), "\n0 objects written", "were not tried"))

	a.StartReady()
	a.AwaitDatabase("corpus", "")
	a.Framedb("object put corpus/in/ "+files, 0, "144 objects written", "256 there already")

	got := t.TempDir()
	a.Framedb("object get corpus/in/ "+got, 0)
	for i := range count {
		if data, err := os.ReadFile(filepath.Join(got, name(i))); !bytes.Equal(data, testkit.Noise("in/"+name(i), size)) {
			t.Errorf("%s: got %d other bytes and %v, want the file", name(i), len(data), err)
		}
	}
}
