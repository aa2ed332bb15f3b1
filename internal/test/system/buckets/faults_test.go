package buckets

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/peerauth"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
)

const (
	corpusObjects = "/v1/framedbs/corpus/objects/"
	noiseSize     = 300_000
)

func createCorpusOn(a *agenttest.Agent, bodies string) {
	a.T.Helper()
	a.Change(http.MethodPost, "/v1/storage", `{"framedb_id": "corpus", "node_tag": "site", "bodies": `+bodies+`}`)
	a.AwaitDatabase("corpus", "")
}

// putCorpus stores an object whose bytes follow from its key.
func putCorpus(a *agenttest.Agent, key string, size int) error {
	_, _, err := a.Request(http.MethodPut, corpusObjects+key, nil, bytes.NewReader(testkit.Noise(key, size)))
	return err
}

func checkCorpus(a *agenttest.Agent, key string, size int) error {
	_, got, err := a.Request(http.MethodGet, corpusObjects+key, nil, nil)
	if err == nil && !bytes.Equal(got, testkit.Noise(key, size)) {
		a.T.Errorf("%s: got %d wrong bytes", key, len(got))
	}
	return err
}

func wantRefusal(t *testing.T, err error, words ...string) {
	t.Helper()
	if err := agenttest.ContainsAll(fmt.Sprint(err), words...); err != nil {
		t.Error(err)
	}
}

// Both agents write while the bucket's agent is killed, alone and with its database.
func TestBucketLosesNothingAcknowledgedInCrashes(t *testing.T) {
	t.Parallel()
	d := agenttest.NewDeployment(t, 1, "FRAMEDB_NODE_TAG=site")
	d.StartReady()
	home, other := d.Agents[0], d.Add("other")
	other.StartReady()
	createCorpusOn(other, `{"node": "n1"}`)

	var outcomes sync.Map // whether each key was acknowledged
	var acknowledged [2]atomic.Int64
	ctx, stop := context.WithCancel(t.Context())
	var writers sync.WaitGroup
	defer writers.Wait()
	defer stop()

	for i, through := range []*agenttest.Agent{home, other} {
		writers.Go(func() {
			n := 0
			testkit.Try(10*testkit.PollTimeout, func() error {
				n++
				key := fmt.Sprint(i, "-", n)
				isStored := putCorpus(through, key, noiseSize) == nil
				outcomes.Store(key, isStored)
				if isStored {
					acknowledged[i].Add(1)
				}
				return testkit.Holds(func() bool { return ctx.Err() != nil })()
			})
		})
	}
	awaitPuts := func() {
		for i := range acknowledged {
			before := acknowledged[i].Load()
			testkit.Until(t, "puts succeed", testkit.Holds(func() bool { return acknowledged[i].Load() > before+2 }))
		}
	}

	awaitPuts()
	for _, crash := range []func(){home.Kill, home.PowerOff} {
		crash()
		home.StartReady()
		awaitPuts()
	}
	stop()
	writers.Wait()

	for key, isStored := range outcomes.Range {
		err := checkCorpus(other, key.(string), noiseSize)
		if err != nil && (isStored.(bool) || !strings.Contains(err.Error(), "404")) {
			t.Errorf("%s, acknowledged %v: got %v", key, isStored, err)
		}
	}

	testDownloadOutlastsARestart(t, home, other)
	testOnlyAgentsReachTheBucket(t, home)
}

func testDownloadOutlastsARestart(t *testing.T, home, other *agenttest.Agent) {
	const size = 24 << 20 // more than the sockets on its way hold
	agenttest.Must(t, putCorpus(home, "long", size))

	// An agent waits only 15 s for a bucket's node. A unix socket holds less than the first piece, so
	// this agent waits for the test instead, and finds its connection broken after the restart.
	res, err := other.SocketHTTP().Get("http://" + other.Addr() + corpusObjects + "long")
	agenttest.Must(t, err)
	defer res.Body.Close()

	home.Kill()
	home.StartReady()
	if got, err := io.ReadAll(res.Body); err != nil || !bytes.Equal(got, testkit.Noise("long", size)) {
		t.Errorf("got %d bytes and %v, want the whole object", len(got), err)
	}
}

func testOnlyAgentsReachTheBucket(t *testing.T, home *agenttest.Agent) {
	if _, err := home.Client().CredentialsOf(t.Context(), "corpus"); !errors.Is(err, wire.ErrForbidden) || !strings.Contains(err.Error(), "bucket") {
		t.Errorf("credentials: got %v, want a refusal for a bucket", err)
	}

	_, err := sqlstore.OpenServer(t.Context(), home.AwaitDatabase("corpus", home.Password()), sqlstore.Config{})
	if !errors.Is(err, wire.ErrForbidden) {
		t.Errorf("the deployment's password at the database: got %v, want a refusal", err)
	}

	file := buckettest.Bodies(t, filepath.Join(home.Dir, "bodies"))[0]
	identity := home.Storage("corpus")["bodies"].(map[string]any)["identity"]
	guess, err := peerauth.ParseSecret(home.Password())
	agenttest.Must(t, err)
	program := http.Client{Transport: &peerauth.Transport{Prover: peerauth.NewProver(guess), Next: &http.Transport{DisableKeepAlives: true}}}

	res, err := program.Get(fmt.Sprintf("http://%s/v1/framedbs/corpus/bodies/%s?identity=%s&size=%d", home.Addr(), filepath.Base(file), identity, noiseSize))
	agenttest.Must(t, err)
	res.Body.Close()
	if res.StatusCode != http.StatusUnauthorized {
		t.Errorf("the deployment's password for a file: got %s, want 401", res.Status)
	}
}

func TestBucketOnAMissingDiskIsNeverEmpty(t *testing.T) {
	t.Parallel()
	mount := filepath.Join(t.TempDir(), "disk")
	a := agenttest.Start(t, "FRAMEDB_NODE_TAG=site", "FRAMEDB_BODIES_DIR="+mount)
	createCorpusOn(a, `{"size": "600Ki"}`)
	agenttest.Must(t, putCorpus(a, "a", noiseSize))

	a.MustStop()
	agenttest.Must(t, os.Rename(mount, mount+".away"))
	a.StartReady()

	a.AwaitOutput("storage info corpus", 0, "degraded", "mount their disk")
	wantRefusal(t, checkCorpus(a, "a", noiseSize), "503", "mount their disk")
	wantRefusal(t, putCorpus(a, "b", noiseSize), "503", "mount their disk")

	agenttest.Must(t, os.Rename(mount+".away", mount))
	a.AwaitDatabase("corpus", "")
	agenttest.Must(t, checkCorpus(a, "a", noiseSize))

	agenttest.Must(t, putCorpus(a, "b", noiseSize))
	wantRefusal(t, putCorpus(a, "c", noiseSize), "disk_full", "framedb bucket update corpus --size")
	a.AwaitOutput("status", 0, "bucket corpus uses 98 % of its size of 600Ki", "framedb bucket update corpus --size 1200Ki")

	a.Change(http.MethodPatch, "/v1/storage/corpus", `{"bodies": {"size": ""}}`)
	agenttest.Must(t, putCorpus(a, "c", noiseSize))
}

func TestBucketOnAFullDiskRefusesPutsUntilObjectsAreDeleted(t *testing.T) {
	t.Parallel()
	const size = 3 << 20
	a := agenttest.New(t, "FRAMEDB_NODE_TAG=site", "FRAMEDB_STORAGE_MIN_FREE=1048576")
	a.LimitDisk("400m")
	a.StartReady()
	createCorpusOn(a, `{}`)
	for _, key := range []string{"a", "b", "c"} {
		agenttest.Must(t, putCorpus(a, key, size))
	}

	a.FillDisk()
	wantRefusal(t, putCorpus(a, "d", noiseSize), "disk_full", "delete objects")
	agenttest.Must(t, checkCorpus(a, "a", size))

	for _, key := range []string{"b", "c"} {
		_, _, err := a.Request(http.MethodDelete, corpusObjects+key, nil, nil)
		agenttest.Must(t, err)
	}
	testkit.Eventually(t, func() error { return putCorpus(a, "d", noiseSize) })
	agenttest.Must(t, checkCorpus(a, "d", noiseSize))
}
