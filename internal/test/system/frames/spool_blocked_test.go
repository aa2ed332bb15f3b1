package frames

import (
	"bytes"
	"net/http"
	"path/filepath"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// ingestBytes sends a frame of the source cam, and expects a status.
func ingestBytes(a *agenttest.Agent, length, want int) {
	a.T.Helper()
	header := http.Header{"Content-Type": {"application/octet-stream"}}
	res, _, err := a.Request(http.MethodPost, "/v1/ingest/cam?size=8x8", header, bytes.NewReader(make([]byte, length)))
	if res == nil || res.StatusCode != want {
		a.T.Fatalf("got %v and %v, want the status %d", res, err, want)
	}
}

func TestSpoolOfAFullBucketFollowsTheNewTarget(t *testing.T) {
	t.Parallel()
	a := agenttest.Start(t, "FRAMEDB_MARIADBD=/nonexistent/mariadbd")
	a.Framedb("bucket create small --size 4Mi", 0)
	a.Framedb("bucket create large", 0)
	a.Framedb("ingestion set cam --target small", 0)
	for range 12 {
		ingestBytes(a, 500_000, http.StatusOK)
	}

	a.Framedb("ingestion set cam --target large", 0)
	a.AwaitOutput("object ls large/", 0, "__11__8x8")
}

func TestSpoolReportsAFrameThatItsEmptyClusterRefuses(t *testing.T) {
	t.Parallel()
	const maxMemory = 16 << 20
	a := agenttest.Start(t)
	a.Framedb("cluster create c --node-tag node-1 --replicas 1 --max-memory 16MiB", 0)
	a.Framedb("source map cam --node-tag node-1", 0)

	ingestBytes(a, maxMemory+1, http.StatusRequestEntityTooLarge)
	ingestBytes(a, maxMemory-1, http.StatusOK)
	ingestBytes(a, 100, http.StatusOK)

	a.AwaitOutput("status", 0, "1 acknowledged frame", filepath.Join(a.Dir, "spool", "dead-letters"))
	testkit.Eventually(t, func() error {
		_, listed, _ := a.Request(http.MethodGet, "/v1/frames/cam", nil, nil)
		return agenttest.ContainsAll(string(listed), `"8x8":100`)
	})
}
