package buckets

import (
	"bytes"
	"io"
	"path/filepath"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

func startWithCorpus(t *testing.T, env ...string) *agenttest.Agent {
	d := agenttest.NewDeployment(t, 1, env...)
	d.StartReady()
	d.Agents[0].Framedb("bucket create corpus --size 1GiB", 0, "corpus 0 B 1Gi on node n1 1 ready", "one copy")
	return d.Agents[0]
}

func TestBucketIsTakenWhereAnInstanceIs(t *testing.T) {
	t.Parallel()
	a := startWithCorpus(t, agenttest.QuickSpill)
	a.Framedb("cluster create c --replicas 1 --quorum 1", 0)
	a.Framedb("source map gate --groups", 0)
	a.Framedb("source map again --groups", 0)

	a.Framedb("object put corpus/in/a.mp4 "+videotest.File(t, videotest.Spec{}), 0)
	a.Framedb("recording start gate --to corpus", 0)
	a.Framedb("ingest --source gate --wait-for recording-gate --start 2026-01-31T10:00:00Z --objects corpus/in/", 0)
	a.AwaitOutput("recording list gate", 0, "corpus")

	const period = " --from 2026-01-31T10:00:00Z --to 2026-01-31T10:01:00Z "
	a.Framedb("recording get gate"+period+filepath.Join(t.TempDir(), "clip.mp4"), 0)

	consumed := make(chan error, 1)
	go func() {
		consumed <- a.TryFramedb(t.Context(), "consume again --group viewer --until-end --keep-last 1000 -o json", 0)
	}()
	a.Framedb("recording replay gate --source again --wait-for viewer"+period, 0)
	agenttest.Must(t, <-consumed)
	a.Framedb("recording delete gate"+period, 0)

	exported, _ := a.Execute(t.Context(), "export")
	a.Framedb("apply --prune -f "+agenttest.File(t, exported), 0, "0 changes")
	a.Framedb("apply -f "+agenttest.File(t, "buckets: [{name: corpus, node_tag: node-1, size: 2GiB}]"), 0, "update bucket corpus")

	const script = `
print(*[(b.name, b.size, b.state, b.copies, b.bytes > 0) for b in db.buckets()])
print(db.update_bucket("corpus", size=None)[0].size == "")
print([b.name for b in db.create_bucket("more", each_node=True, wait=0)])
try:
    db.objects("more").stat("a")
except framedb.Error as e:
    print(e)
db.remove_bucket("more", wait=0)`
	out, err := agenttest.Output(a.Python(t.Context(), script))
	agenttest.Must(t, err)
	agenttest.Must(t, agenttest.ContainsAll(string(out), "('corpus', '2Gi', 'ready', 1, True)\nTrue\n['more-n1']\n", "name one of more-n1"))
}

func TestBucketStoreOutlastsARestart(t *testing.T) {
	t.Parallel()
	a := startWithCorpus(t)
	c, err := client.New(client.Config{Addrs: []string{a.SocketAddr()}, RetryFor: testkit.PollTimeout})
	agenttest.Must(t, err)
	defer c.Close()
	store, err := c.Objects(t.Context(), "corpus")
	agenttest.Must(t, err)

	a.Kill()
	put := make(chan error, 1)
	go func() {
		_, err := store.Put(t.Context(), "a", bytes.NewReader(testkit.Noise("a", noiseSize)), objects.PutOptions{})
		put <- err
	}()
	a.StartReady()
	agenttest.Must(t, <-put)

	r, err := store.Get(t.Context(), "a", objects.GetOptions{})
	agenttest.Must(t, err)
	defer r.Close()
	if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, testkit.Noise("a", noiseSize)) {
		t.Errorf("got %d bytes and %v, want the %d that were put", len(got), err, noiseSize)
	}
}
