//go:build e2e

package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// drainInFrameDB drains a node until the test ends, and returns what the command prints.
func drainInFrameDB(t *testing.T, node string) string {
	t.Helper()
	t.Cleanup(func() { mustAPI(t, "PUT", "/v1/nodes/"+node+"/drain", `{"draining": false}`) })
	return framedb(t, "node", "drain", node, "--wait", "5m")
}

// evict drains a node of one cluster's pods.
func evict(t *testing.T, node, cluster string) {
	t.Helper()
	t.Cleanup(func() { must(t, "uncordon", node) })
	must(t, "drain", node, "--delete-emptydir-data", "--pod-selector", "release="+cluster, "--timeout=180s")
}

func TestDrainEndsOnATagOfOneNode(t *testing.T) {
	const name = "cluster-confined"
	must(t, "label", "node", "node3", "--overwrite", "framedb=lonely")
	t.Cleanup(func() { must(t, "label", "node", "node3", "--overwrite", "framedb="+tag) })

	mustAPI(t, "POST", "/v1/clusters?wait=0s", fmt.Sprintf(`{"name": %q, "node_tag": "lonely", %s}`, name, sized(1)))
	t.Cleanup(func() {
		f := fleet{name}
		f.remove(t)
		eventually(t, 2*time.Minute, "nothing is left", f.checkNothingLeft)
	})
	eventually(t, 3*time.Minute, name+" is ready", ready(name, 1))

	mustAPI(t, "PATCH", "/v1/clusters/"+name+"?wait=0s", `{"replicas": 3, "quorum": 2}`)
	eventually(t, 3*time.Minute, name+" has grown", ready(name, 3))
	guard, err := application("node1", "-h", memberHost(name, name+"-redis-node-0"), "config", "get", "min-replicas-to-write")
	if !strings.HasSuffix(guard, "\n1") {
		t.Errorf("got %q and %v, want the first member to need a replica", guard, err)
	}

	if got, want := drainInFrameDB(t, "node3"), "no member elsewhere:\n  "+name; !strings.Contains(got, want) {
		t.Errorf("got\n%s\nwant %q", got, want)
	}
	evict(t, "node3", name)
}

func TestDrainMovesASingleMember(t *testing.T) {
	const name = "cluster-moved"
	createWith(t, name, sized(1))
	eventually(t, 3*time.Minute, name+" is ready", ready(name, 1))
	checkWrites := keepWriting(t, name)
	before := podUIDs(t, name)
	node := nodeOf(t, name+"-redis-node-0")

	if got := drainInFrameDB(t, node); strings.Contains(got, name) {
		t.Errorf("got\n%s\nwant no word of %s", got, name)
	}
	evict(t, node, name)

	awaitNewPods(t, name, 1, before)
	checkWrites()
}
