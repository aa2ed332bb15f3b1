package clusters

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestNewestCopySurvivesPowerCutsOnOneNode(t *testing.T) {
	t.Parallel()
	runPowerCuts(t, 1)
}

func TestNewestCopySurvivesPowerCutsAcrossNodes(t *testing.T) {
	t.Parallel()
	runPowerCuts(t, siteSize)
}

// runPowerCuts is like runOutages, but its disks lose all that was not synced.
func runPowerCuts(t *testing.T, nodes int) {
	random := testkit.Random(t)

	testkit.Repeat(t, func(t *testing.T) {
		o := outages{newSite(t, nodes, agenttest.Binary(), mountDisks), random}

		steps := []func(){o.cutAfterWrites, o.cutAfterFailover, o.cutAfterFirstBackup}
		for _, i := range random.Perm(len(steps)) {
			o.awaitStamp()
			steps[i]()
			o.check()
		}
	})
}

func (o outages) cutPower() {
	o.powerOff(0, 1, 2)
	for _, disk := range o.disks {
		disk.CutPower()
	}
	o.boot()
}

// cutAfterWrites gives up only the last put. The one before it is three stamps old.
func (o outages) cutAfterWrites() {
	o.T.Log("write, and cut the power")
	replica, _ := o.replicas()
	o.outdate(replica, siteSize-1)
	o.ledger = o.ledger[:len(o.ledger)-1]

	// A busy disk may need longer for a sync than the promise assumes.
	for member := range siteSize {
		testkit.Eventually(o.T, func() error { return o.hasInfo(member, "aof_pending_bio_fsync:0") })
	}
	o.cutPower()
}

func (o outages) cutAfterFailover() {
	replica, _ := o.replicas()
	o.T.Logf("make member %d the master", replica)
	o.Agents[0].AwaitOutput("cluster failover orders --wait 2m --to "+string(orders.Member(replica)), 0)
	o.awaitReady()

	o.cutAfterWrites()
}

// cutAfterFirstBackup cuts the power as soon as the cluster is ready with backup again.
func (o outages) cutAfterFirstBackup() {
	o.T.Log("switch backup off and on, and cut the power")
	for _, backup := range []bool{false, true} {
		o.put(siteSize - 1)
		_, err := o.api.UpdateCluster(o.T.Context(), orders, wire.UpdateCluster{Backup: &backup}, testkit.PollTimeout)
		agenttest.Must(o.T, err)
	}
	o.cutPower()
}
