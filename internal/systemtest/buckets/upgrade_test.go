package buckets

import (
	"bytes"
	"fmt"
	"net/http"
	"testing"

	"github.com/framedb/framedb/internal/testkit/agenttest"
	"github.com/framedb/framedb/internal/testkit/noisetest"
	"github.com/framedb/framedb/internal/testkit/polltest"
)

func TestBucketsBeginWhenTheLastAgentIsUpgraded(t *testing.T) {
	t.Parallel()
	_, released := agenttest.Format5Release(t)
	d := agenttest.NewDeployment(t, 1, "FRAMEDB_NODE_TAG=site")
	first, last := d.Agents[0], d.Add("last")
	first.Binary, last.Binary = released, released
	d.StartReady()

	const path = "/v1/framedbs/old/objects/a"
	data := noisetest.Bytes("a", noiseSize)
	first.Framedb("storage create old --node-tag site", 0)
	_, _, err := first.Request(http.MethodPut, path, nil, bytes.NewReader(data))
	agenttest.Must(t, err)

	upgrade := func(a *agenttest.Agent) {
		a.MustStop()
		a.Binary = agenttest.Binary()
		d.StartReady()
	}

	upgrade(first)
	first.Framedb("bucket create corpus", 4, "last")
	first.Framedb("storage create far --node-tag site --external "+first.Host+":1,"+first.Host+":2", 4, "external.fallbacks", "last")
	first.AwaitOutput("apply --dry-run -f "+agenttest.File(t, "buckets: [{name: corpus, node_tag: site}]"), 2, "agent on last")

	last.MustStop()
	first.Framedb("bucket create corpus", 4, "last") // it may return with the release

	last.Binary = agenttest.Binary()
	d.StartReady()
	first.AwaitOutput("bucket create corpus", 0, "ready")

	polltest.Eventually(t, func() error {
		_, got, err := last.Request(http.MethodGet, path, nil, nil)
		if err == nil && !bytes.Equal(got, data) {
			t.Fatalf("got %d wrong bytes from the instance of the release", len(got))
		}
		return err
	})
	last.Framedb("object cp old/a corpus/a", 0)
	agenttest.Must(t, checkCorpus(last, "a", noiseSize))
}

func TestBucketOfAReleaseOutlastsARollingUpgrade(t *testing.T) {
	t.Parallel()
	eachRelease(t, func(t *testing.T, released string) {
		checkRollingUpgrade(t, released, func(*agenttest.Agent) {})
	})
}

func TestBucketOfFormat6OutlastsARollingUpgrade(t *testing.T) {
	t.Parallel()
	_, released := agenttest.Format6Release(t)

	// The other agent would apply these commands differently, or not at all.
	checkRollingUpgrade(t, released, func(owner *agenttest.Agent) {
		owner.Framedb("bucket adopt corpus --size 1Gi", 4, "agents on other")
		owner.Framedb("bucket remove corpus --keep-data", 4, "agents on other")
	})
}

// checkRollingUpgrade upgrades two agents of a release in turn. It calls halfway when only the bucket's owner is upgraded.
func checkRollingUpgrade(t *testing.T, released string, halfway func(owner *agenttest.Agent)) {
	d := agenttest.NewDeployment(t, 1, "FRAMEDB_NODE_TAG=site")
	owner, other := d.Agents[0], d.Add("other")
	owner.Binary, other.Binary = released, released
	d.StartReady()
	owner.AwaitOutput("bucket create corpus --node n1", 0, "ready")

	// Each agent writes a small and a large object, and reads all that there are.
	sizes := map[string]int{}
	exchange := func(step string) {
		for _, a := range d.Agents {
			for _, size := range []int{100, noiseSize} {
				key := fmt.Sprintf("%s-%s-%d", step, a.Name, size)
				polltest.Eventually(t, func() error { return putCorpus(a, key, size) })
				sizes[key] = size
			}
		}
		for _, a := range d.Agents {
			for key, size := range sizes {
				agenttest.Must(t, checkCorpus(a, key, size))
			}
		}
	}

	exchange("released")
	checkManyObjects(t, other, "released")
	for _, a := range d.Agents {
		a.MustStop()
		a.Binary = agenttest.Binary()
		d.StartReady()
		exchange("after-" + string(a.Name))
		checkManyObjects(t, a, "after-"+string(a.Name))

		if other.Binary == released {
			halfway(owner)
		}
	}

	other.Framedb("bucket remove corpus --yes", 0)
	owner.AwaitStorageGone("corpus")
}
