package buckets

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
)

// checkLocal takes an object as a file, and returns where that lies.
func checkLocal(a *agenttest.Agent, key string) (path string) {
	a.T.Helper()
	// The agent may have a disk that only its own process sees.
	c, err := client.New(client.Config{Addrs: []string{fmt.Sprintf("unix:///proc/%d/root%s", a.PID(), a.Socket())}, AddrsOnly: true})
	agenttest.Must(a.T, err)
	defer c.Close()

	o, err := c.LocalObject(a.T.Context(), "corpus", objects.Key(key), client.LocalOptions{})
	agenttest.Must(a.T, err)
	defer o.Close()

	if got, err := os.ReadFile(o.Path); !bytes.Equal(got, testkit.Noise(key, noiseSize)) {
		a.T.Errorf("%s: got %d wrong bytes and %v", key, len(got), err)
	}

	path, _ = os.Readlink(fmt.Sprint("/proc/self/fd/", o.File.Fd()))
	return path
}

func wantCacheCounts(a *agenttest.Agent, hits, fetches string) {
	a.T.Helper()
	gotHits, gotFetches := a.Metric("framedb_object_cache_hits_total"), a.Metric("framedb_object_cache_fetches_total")
	if gotHits != hits || gotFetches != fetches {
		a.T.Errorf("got %s hits and %s fetches, want %s and %s", gotHits, gotFetches, hits, fetches)
	}
}

func awaitEmptyCache(a *agenttest.Agent) {
	a.T.Helper()
	testkit.Eventually(a.T, testkit.Holds(func() bool { return a.Metric("framedb_object_cache_bytes") == "0" }))
}

func TestCacheHasTheObjectsOfAnotherNode(t *testing.T) {
	t.Parallel()
	d := agenttest.NewDeployment(t, 1, "FRAMEDB_NODE_TAG=site")
	d.StartReady()
	home, other := d.Agents[0], d.Add("other")
	other.StartReady()
	createCorpusOn(other, `{"node": "n1"}`)
	agenttest.Must(t, putCorpus(other, "a", noiseSize))

	// A get does not fill the cache, but uses it.
	agenttest.Must(t, checkCorpus(other, "a", noiseSize))
	wantCacheCounts(other, "0", "0")
	cached := checkLocal(other, "a")
	agenttest.Must(t, checkCorpus(other, "a", noiseSize))
	wantCacheCounts(other, "1", "1")

	other.MustStop()
	other.StartReady()
	checkLocal(other, "a")
	wantCacheCounts(other, "1", "0")

	buckettest.FlipBit(t, cached)
	cached = checkLocal(other, "a")
	buckettest.FlipBit(t, cached)
	agenttest.Must(t, checkCorpus(other, "a", noiseSize))

	checkLocal(other, "a")
	home.Change(http.MethodDelete, "/v1/storage/corpus", "")
	awaitEmptyCache(other)
}

func TestCacheGivesWayOnAFullDisk(t *testing.T) {
	t.Parallel()
	a := agenttest.New(t, "FRAMEDB_NODE_TAG=site", "FRAMEDB_STORAGE_MIN_FREE=1048576", "FRAMEDB_INGEST_SPOOL_MIN_FREE=1048576")
	a.LimitDisk("64m")
	a.StartReady()
	a.Change(http.MethodPost, "/v1/clusters?wait=2m", `{"name": "corpus", "node_tag": "site", "replicas": 1, "quorum": 1}`)
	agenttest.Must(t, putCorpus(a, "a", noiseSize))

	checkLocal(a, "a")
	wantCacheCounts(a, "0", "1")

	a.FillDisk()
	awaitEmptyCache(a)
	checkLocal(a, "a")
	wantCacheCounts(a, "0", "1")
}
