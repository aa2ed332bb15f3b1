package buckets

import (
	"path/filepath"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestDataStaysAvailableWhenItsNodeGetsAnotherTag(t *testing.T) {
	t.Parallel()
	d := agenttest.NewDeployment(t, 1, "FRAMEDB_NODE_TAG=former")
	a := d.Agents[0]
	a.StartReady()

	a.Framedb("bucket create corpus", 0)
	a.Framedb("bucket create video --each-node", 0)
	a.Framedb("storage create rows", 0)
	a.Framedb("bucket link corpus/linked/ "+filepath.Dir(agenttest.File(t, "text")), 0)
	agenttest.Must(t, putCorpus(a, "a", noiseSize))

	a.MustStop()
	a.KillServers()
	d.Env = []string{"FRAMEDB_NODE_TAG=site"}
	a.StartReady()

	for _, id := range []string{"corpus", "video-n1", "rows"} {
		a.AwaitOutput("object put "+id+"/new "+agenttest.File(t, "text"), 0)
	}
	agenttest.Must(t, checkCorpus(a, "a", noiseSize))
	a.AwaitOutput("object stat corpus/linked/secret", 0)
	a.AwaitStatus(0)

	a.Framedb("bucket create video --each-node --node-tag site", 0, "video-n1")
	file := agenttest.File(t, "buckets: [{name: corpus, size: 1Gi}, {name: video, each_node: true}]\nstorage: [{framedb_id: rows}]")
	a.Framedb("apply -f "+file, 0)
	a.Framedb("bucket info corpus", 0, "1Gi")

	a.Framedb("bucket adopt corpus --rebuild", 0)
	agenttest.Must(t, checkCorpus(a, "a", noiseSize))
}

func TestUpgradeBringsBackABucketWhoseNodeHasAnotherTag(t *testing.T) {
	t.Parallel()
	d := agenttest.NewDeployment(t, 1, "FRAMEDB_NODE_TAG=former")
	a := d.Agents[0]
	_, a.Binary = agenttest.ReleaseOf(t, 12)
	a.StartReady()
	a.Framedb("bucket create corpus", 0)
	agenttest.Must(t, putCorpus(a, "a", noiseSize))

	a.MustStop()
	a.KillServers()
	d.Env = []string{"FRAMEDB_NODE_TAG=site"}
	a.StartReady()
	a.AwaitStatus(6, "former")

	a.MustStop()
	a.Binary = agenttest.Binary()
	a.StartReady()
	a.AwaitOutput("object put corpus/new "+agenttest.File(t, "text"), 0)
	agenttest.Must(t, checkCorpus(a, "a", noiseSize))
	a.AwaitStatus(0)
}
