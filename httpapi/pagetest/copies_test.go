package pagetest

import (
	"testing"

	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestInstanceViewShowsEachCopy(t *testing.T) {
	t.Parallel()
	d := agenttest.NewDeployment(t, 3, "FRAMEDB_NODE_TAG=site")
	d.StartReady()

	b := open(t, wideWidth, wideHeight)
	b.visit("http://" + d.Agents[0].Addr() + "/#/instances")
	b.click("Create a bucket")
	b.fill("name", "corpus")
	b.fill("size", "10GB")
	b.choose("copies", "3")
	b.screenshot("copies-create")
	b.confirm("Create the bucket", "framedb bucket create corpus --node-tag site --copies 3 --size 10GB")
	b.waitForFact(`^3/3.*\(active\): complete`)

	d.Agents[2].PowerOff()
	b.waitForFact(`^2/3.*n3: (?!complete)\w`)
	for _, view := range []string{"Instances", "Overview"} {
		b.click(view)
		b.waitForRow(`^corpus\|ready, 2/3 copies`)
		b.waitUntil("that is a warning", "visible('td .state.warning').some((x) => said(x) === 'ready, 2/3 copies')")
	}
	b.screenshot("copies-overview")
}

func TestBucketViewAddsCopies(t *testing.T) {
	t.Parallel()
	n := start(t)
	n.mustRequest("POST", "v1/buckets?wait=3m", "application/json", `{"name":"corpus"}`)

	b := open(t, wideWidth, wideHeight)
	b.visit(n.url() + "#/instances/corpus")
	b.waitForFact(`^1$`)
	b.click("Add copies")
	b.waitForText("dialog code", "framedb bucket update corpus --copies 3")
	b.click("Keep three copies")
	b.waitUntil("the agent asks for three nodes", "/nodes/.test(said(visible('dialog .trouble')[0]))")
}
