package buckets

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
	"github.com/framedb/framedb/internal/test/testkit/linktest"
)

// writeLinked writes the file that checkCorpus and checkLocal expect under a key.
func writeLinked(origin *linktest.Origin, name, key string) {
	origin.Write(name, string(testkit.Noise(key, noiseSize)))
}

func wantStatusOfGet(a *agenttest.Agent, key string, want int) {
	a.T.Helper()
	if res, body, err := a.Request(http.MethodGet, "/v1/framedbs/corpus/objects/"+key, nil, nil); res == nil || res.StatusCode != want {
		a.T.Errorf("%s on %s: got %.200s and %v, want the status %d", key, a.Name, body, err, want)
	}
}

// All agents share one file system here, so their setting origins decides which of them has a mount.
func TestLinkServesOtherNodes(t *testing.T) {
	t.Parallel()
	origin := linktest.NewOrigin(t)
	writeLinked(origin, "disk/a", "own/a")
	writeLinked(origin, "nas/a", "nas/a")
	origin.WriteAll(map[string]string{"disk/small": "small", "site/n1": "one", "site/later/n2": "two"})

	d := agenttest.NewDeployment(t, 1, "FRAMEDB_NODE_TAG=site")
	home := d.Agents[0]
	home.Env = append(home.Env, "FRAMEDB_ORIGINS="+origin.Path)
	d.StartReady()
	home.Framedb("bucket create site --each-node", 0)
	home.Framedb("bucket link site/docs/ "+origin.Join("site"), 0, "site-n1/docs/ shows 2 files of n1")

	other := d.Add("other", "FRAMEDB_ORIGINS="+origin.Join("nas"))
	other.StartReady()

	// Over the network, even a development agent takes only what its setting allows.
	code, answer := other.Call(http.MethodPost, "/v1/buckets/corpus/links", fmt.Sprintf(`{"folder": "own/", "origin": %q}`, origin.Join("disk")))
	if code != http.StatusBadRequest || !strings.Contains(fmt.Sprint(answer), "is not below an origin of node other") {
		t.Fatalf("got %d %v, want a refusal of the origin", code, answer)
	}
	other.Framedb("bucket link corpus/own/ "+origin.Join("typo")+" --node n1", 2, "does not exist for the agent of node n1")
	other.Framedb("bucket link corpus/own/ "+origin.Join("disk")+" --node n1", 0, "created the bucket corpus on n1", "corpus/own/ shows 2 files of n1")
	other.Framedb("bucket link corpus/nas/ "+origin.Join("nas")+" --node n1 --shared", 0)
	other.Framedb("bucket link corpus/unmounted/ "+origin.Join("disk")+" --node n1 --shared", 0)

	// A follower learns of its link later than the leader, which asks it for the first scan.
	home.Framedb("bucket link corpus/far/ "+origin.Join("nas")+" --node other", 0, "corpus/far/ shows 1 file of other. FrameDB only reads it,")

	t.Log("through the link's node and the cache")
	agenttest.Must(t, checkCorpus(other, "own/a", noiseSize))
	wantStatusOfGet(other, "own/nothing", http.StatusNotFound)
	buckettest.FlipBit(t, checkLocal(other, "own/a"))
	agenttest.Must(t, checkCorpus(other, "own/a", noiseSize))
	checkLocal(other, "own/a")
	agenttest.Must(t, checkCorpus(other, "own/a", noiseSize))
	wantCacheCounts(other, "1", "2")

	origin.Write("disk/a", "changed")
	other.Framedb("object get corpus/own/a -", 0, "changed")
	other.Framedb("job run corpus/own/ upper -- tr a-z A-Z", 0)
	other.Framedb("object get corpus/results/upper/own/small -", 0, "SMALL")

	t.Log("shared")
	if got := checkLocal(other, "nas/a"); got != origin.Join("nas/a") {
		t.Errorf("got the file %s, want the original", got)
	}
	other.Framedb("object get corpus/unmounted/small -", 0, "small")
	origin.Write("nas/a", "newer than the scan")
	other.Framedb("object get corpus/nas/a -", 0, "newer than the scan")

	t.Log("a set")
	home.Framedb("bucket link site/nas/ "+origin.Join("nas")+" --shared", 2, "single bucket")
	home.Framedb("bucket create site --each-node", 0)
	home.AwaitOutput("bucket list", 0, "site-other/docs/", "unavailable: "+origin.Join("site")+" is not below an origin of node other")
	home.Framedb("bucket unlink site/docs/", 0, "unlinked site-n1/docs/", "unlinked site-other/docs/")

	t.Log("a missing mount, across a restart")
	origin.Unmount()
	home.MustStop()
	home.StartReady()
	other.AwaitStatus(6, `the link "corpus/own/" is unavailable`)
	wantStatusOfGet(other, "own/small", http.StatusServiceUnavailable)
	other.Framedb("job results corpus upper", 0, "own/small")

	origin.Mount()
	other.AwaitOutput("object get corpus/own/small -", 0, "small")
	other.Framedb("bucket remove corpus --yes", 0)
}

func TestSetRefusesADirectoryThatItsMembersShare(t *testing.T) {
	t.Parallel()
	origin := linktest.NewOrigin(t)
	origin.Write("nas/a", "one")
	nas := origin.Join("nas")

	d := agenttest.NewDeployment(t, 1, "FRAMEDB_NODE_TAG=site", "FRAMEDB_ORIGINS="+origin.Path)
	home := d.Agents[0]
	d.StartReady()
	home.Framedb("bucket create site --each-node", 0)
	home.Framedb("bucket link site/nas/ "+nas, 0)

	t.Log("a later member")
	d.Add("other").StartReady()
	home.AwaitOutput("node list", 0, "other")
	home.Framedb("bucket create site --each-node", 4, "nodes n1 and other see the same directory", "framedb bucket unlink site/nas/")
	home.Framedb("bucket unlink site/nas/", 0)
	home.Framedb("bucket create site --each-node", 0, "site-other")

	t.Log("a new link")
	home.Framedb("bucket link site/nas/ "+nas, 2, "nodes n1 and other see the same directory", "--shared")
	home.Framedb("bucket unlink site/nas/", 3, "is not a link")
	home.Framedb("bucket link site-other/nas/ "+nas, 0, "shows 1 file of other")
}

// s3Origin is a server with the bucket lake.
type s3Origin struct {
	endpoint, accessKeyFile, secretKeyFile string
	write                                  func(key string, data []byte)
	remove                                 func(key string)
}

// checkLinkToS3 returns an agent on which corpus/raw/ shows lake:2026/.
func checkLinkToS3(t *testing.T, s3 s3Origin) *agenttest.Agent {
	const entry = "{name: lake, endpoint: '%s', bucket: lake, prefix: data, access_key_file: %s, secret_key_file: %s, insecure: true}"
	config := agenttest.File(t, "origins:\n- /nowhere\n- "+fmt.Sprintf(entry, s3.endpoint, s3.accessKeyFile, s3.secretKeyFile))
	a := agenttest.Start(t, "FRAMEDB_CONFIG="+config)

	large := testkit.Noise("raw/large", noiseSize)
	for key, data := range map[string][]byte{
		"2026/large": large, "2026/a b+%/caf\u00e9.txt": []byte("text"), "2026/empty": nil, "2026/.trash/1": nil, "2026/.trash/2": nil, "2026-old/x": nil,
	} {
		s3.write("data/"+key, data)
	}

	a.Framedb("bucket link corpus/raw/ lake:2025/", 2, "lake:2025/ has no objects")
	a.Framedb("bucket link corpus/raw/ s3://lake/data/", 2, "NAME:PREFIX")
	a.Framedb("bucket link corpus/raw/ lake:2026", 0, "corpus/raw/ shows 3 files of lake:2026/", "left out 1 (hidden): .trash")

	agenttest.Must(t, checkCorpus(a, "raw/large", noiseSize))
	_, part, err := a.Request(http.MethodGet, "/v1/framedbs/corpus/objects/raw/large", http.Header{"Range": {"bytes=1000-1999"}}, nil)
	if !bytes.Equal(part, large[1000:2000]) {
		t.Errorf("got %d bytes and %v, want the range", len(part), err)
	}
	if path := checkLocal(a, "raw/large"); !strings.HasPrefix(path, a.Dir+string(os.PathSeparator)) {
		t.Errorf("got the file %s, want one of the cache", path)
	}
	wantStatusOfGet(a, "raw/nothing", http.StatusNotFound)
	wantStatusOfGet(a, "raw/.trash/1", http.StatusNotFound)

	a.Framedb("job run corpus/raw/ size -- wc -c", 0)
	s3.write("data/2026/large", bytes.Repeat([]byte("short"), 999))
	s3.remove("data/2026/empty")
	a.Framedb("object get corpus/raw/large -", 0, "short")
	a.Framedb("bucket scan corpus", 0, "has 2 files", "0 new, 1 changed, 1 gone")
	a.Framedb("job run corpus/raw/ size -- wc -c", 0)
	a.Framedb("object get corpus/results/size/raw/large -", 0, "4995")
	return a
}
