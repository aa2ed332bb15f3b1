package buckets

import (
	"bytes"
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/certstest"
)

// The bodies travel between agents that demand TLS and tokens. The program has a narrow token.
func TestBucketServesANarrowTokenThroughAnyAgentWithTLS(t *testing.T) {
	t.Parallel()
	const token = "the-token-of-the-trainer"
	files := certstest.New(t).Agent(t.TempDir())
	d := agenttest.NewDeployment(t, 1, append(agenttest.TLSEnv(files),
		"FRAMEDB_API_TOKENS_FILE="+agenttest.File(t, "ada admin the-token-of-the-admin"),
		"FRAMEDB_NARROW_TOKENS_FILE="+agenttest.File(t, "trainer writer "+token+" instances=corpus sources=gate"))...)
	home, other := d.Agents[0], d.Add("other")
	d.StartReady()

	const foreign = "lobby?a?b__1" // a frame of another source
	home.Framedb("bucket create corpus", 0)
	home.Framedb("object put corpus/"+foreign+" "+agenttest.File(t, strings.Repeat("x", noiseSize)), 0)
	agenttest.Must(t, d.CatchUp())

	c, err := client.New(client.Config{
		Addrs: []string{other.SocketAddr(), "https://" + home.Addr()}, CAFile: files.CA, TokenFile: agenttest.File(t, token), RetryFor: testkit.PollTimeout,
	})
	agenttest.Must(t, err)
	defer c.Close()
	store, err := c.Objects(t.Context(), "corpus")
	agenttest.Must(t, err)

	putAndGet := func(key objects.Key) {
		t.Helper()
		data := testkit.Noise(string(key), noiseSize)
		_, err := store.Put(t.Context(), key, bytes.NewReader(data), objects.PutOptions{})
		agenttest.Must(t, err)
		if got, _, err := store.ReadAll(t.Context(), key, noiseSize); err != nil || !bytes.Equal(got, data) {
			t.Fatalf("%s: got %d bytes and %v, want those that were put", key, len(got), err)
		}
	}
	putAndGet("a")

	// The admin's request fills the cache, which must not serve the narrow token.
	cached, err := other.Client().LocalObject(t.Context(), "corpus", foreign, client.LocalOptions{})
	agenttest.Must(t, err)
	cached.Close()
	if _, err := c.LocalObject(t.Context(), "corpus", foreign, client.LocalOptions{}); !errors.Is(err, wire.ErrForbidden) {
		t.Errorf("the file of another source: got %v, want a refusal", err)
	}

	other.ViaSocket = true
	_, tar, err := other.Request(http.MethodGet, "/v1/framedbs/corpus/tar", http.Header{"Authorization": {"Bearer " + token}}, nil)
	if err != nil || len(tar) < noiseSize || bytes.Contains(tar, []byte("lobby")) {
		t.Errorf("got a tar of %d bytes and %v, want only the object a", len(tar), err)
	}

	other.Kill()
	putAndGet("b")
}
