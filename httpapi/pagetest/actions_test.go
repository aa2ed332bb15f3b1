package pagetest

import "testing"

func TestDrainSaysWhatHoldsIt(t *testing.T) {
	t.Parallel()
	n := start(t)
	n.mustRequest("POST", "v1/buckets?wait=3m", "application/json", `{"name":"corpus"}`)

	b := open(t, wideWidth, wideHeight)
	b.visit(n.url())
	b.click("Drain edge-1")
	b.confirm("Drain the node", "framedb node drain edge-1")
	b.click("See what holds edge-1")
	b.waitForRow(`^corpus\|stays\|its data is only on the node\|framedb bucket move corpus --to NEW$`)
	b.waitForText("td .state", "drained, except for its data")
	b.checkLayout("drain-narrow", narrowWidth, narrowHeight)
	b.checkLayout("drain", wideWidth, wideHeight)
}

func TestDialogsTakeTheSizesOfTheCommandLine(t *testing.T) {
	t.Parallel()
	n := start(t)
	b := open(t, wideWidth, wideHeight)
	b.visit(n.url() + "#/clusters")

	b.click("Create a cluster")
	b.fill("name", "cache")
	b.fill("replicas", "1")
	b.fill("memory", "500")
	if b.eval("find('Create the cluster').disabled") != true {
		t.Error("got an enabled button for a size without a unit, want it disabled")
	}
	b.fill("memory", "0.1GB")
	b.confirm("Create the cluster", "framedb cluster create cache --node-tag node-1 --replicas 1 --max-memory 0.1GB")
	b.waitUntil("Redis has the limit", "visible('td .memory')[0].textContent.endsWith(' of 95 MiB')")

	b.click("Change the memory of cache")
	b.fill("memory", "64 Mi")
	b.confirm("Change the limit", "framedb cluster update cache --max-memory '64 Mi'")
	b.waitUntil("Redis has the new limit", "visible('td .memory')[0].textContent.endsWith(' of 64 MiB')")

	b.goTo("Instances")
	b.click("Create a bucket")
	b.fill("name", "corpus")
	b.fill("size", "10GB")
	b.confirm("Create the bucket", "framedb bucket create corpus --node-tag node-1 --size 10GB")
	b.waitForFact(` of 9\.3 GiB$`)

	b.click("Resize")
	b.fill("size", "1.5Gi")
	b.confirm("Resize the bucket", "framedb bucket update corpus --size 1.5Gi")
	b.waitForFact(` of 1\.5 GiB$`)
}
