package pagetest

import (
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// Without a leader, the stored states stay as they were however long the test takes.
func TestNothingOnADeadNodeLooksHealthy(t *testing.T) {
	t.Parallel()
	d := agenttest.NewDeployment(t, 3, "FRAMEDB_NODE_TAG=site")
	d.StartReady()
	survivor := d.Agents[0]
	survivor.Framedb("bucket create corpus --node-tag site --copies 3 --wait 5m", 0)
	survivor.Framedb("bucket create single --node n2 --wait 5m", 0)
	survivor.Framedb("cluster create frames --node-tag site --replicas 3 --wait 5m", 0)
	testkit.Eventually(t, d.CatchUp)

	// The agents end first, so that no leader sees a server stop.
	d.Agents[1].Kill()
	d.Agents[2].Kill()
	d.Agents[1].KillServers()
	d.Agents[2].KillServers()

	b := open(t, wideWidth, wideHeight)
	b.visit("http://" + survivor.Addr() + "/#/clusters/frames")
	for _, node := range []string{"n2", "n3"} {
		b.waitForRow(`\|unknown ?node ` + node + ` does not answer\|\w+\|` + node + `\|`)
	}
	b.waitForText(".head .state", "unknown")
	b.screenshot("dead-cluster")

	b.goTo("Instances")
	b.goTo("corpus")
	b.waitForFact(`^unknown ?nodes n2 and n3 do not answer$`)
	b.waitForFact(`n2[^:]*: node n2 does not answer`)
	b.waitForFact(`n3[^:]*: node n3 does not answer`)
	b.screenshot("dead-copies")

	survivor.AwaitStatus(6, "bucket corpus may be unavailable: nodes n2 and n3 do not answer")
	if out, _ := survivor.RunStatus(); strings.Contains(out, "of its 3 copies") || strings.Contains(out, "3/3") {
		t.Errorf("got\n%s\nwant no count of the copies", out)
	}

	// A listing waits for the bucket's node for longer than the page waits for an answer.
	b.eval("location.hash = '#/objects/single'")
	b.waitUntil("the dead node is named", "visible('main .hint').some((x) => /single may be unavailable: node n2 does not answer/.test(said(x)))")
	b.waitForText(".empty h2", "The objects cannot be read")
	b.screenshot("dead-objects")
	survivor.Framedb("object ls single/", 5, "node n2 does not answer")
}
