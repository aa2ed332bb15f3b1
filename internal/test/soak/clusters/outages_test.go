package clusters

import (
	"math/rand/v2"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestNewestCopyWinsOnOneNode(t *testing.T) {
	t.Parallel()
	runOutages(t, 1, agenttest.Binary())
}

func TestNewestCopyWinsAcrossNodes(t *testing.T) {
	t.Parallel()
	runOutages(t, siteSize, agenttest.Binary())
}

func TestNewestCopyWinsInAClusterOfTheRelease(t *testing.T) {
	_, release := agenttest.Release(t)
	t.Parallel()
	runOutages(t, siteSize, release)
}

func TestNewestCopyWinsOnOneNodeOfTheRelease(t *testing.T) {
	_, release := agenttest.Release(t)
	t.Parallel()
	runOutages(t, 1, release)
}

// Clusters of data format 11 have no stamps.
func TestNewestCopyWinsInAClusterOfFormat11(t *testing.T) {
	_, release := agenttest.ReleaseOf(t, 11)
	t.Parallel()
	runOutages(t, siteSize, release)
}

func TestNewestCopyWinsOnOneNodeOfFormat11(t *testing.T) {
	_, release := agenttest.ReleaseOf(t, 11)
	t.Parallel()
	runOutages(t, 1, release)
}

// outages is the model of stops. No step may lose a confirmed put, or report a loss.
type outages struct {
	*site
	random *rand.Rand
}

// runOutages takes each step in a random order. The command founder creates the cluster.
func runOutages(t *testing.T, nodes int, founder string) {
	random := testkit.Random(t)

	testkit.Repeat(t, func(t *testing.T) {
		o := outages{newSite(t, nodes, founder), random}
		if founder != agenttest.Binary() {
			o.upgradeAfterAStop()
		}

		steps := []func(){o.stopAll, o.stopOne, o.loseMastersDisk, o.restoreMastersDisk, o.stopAllButALaggard, o.switchBackup}
		for _, i := range random.Perm(len(steps)) {
			o.awaitStamp()
			steps[i]()
			o.check()
		}
	})
}

func (o outages) check() {
	o.StartReady()
	o.awaitReady()

	if lost := o.missing(); len(lost) > 0 {
		o.T.Fatalf("got %d of %d confirmed puts, want also %v", len(o.ledger)-len(lost), len(o.ledger), lost)
	}
	// An outdated master could have accepted writes, although this model has sent it none.
	partial := o.status.PartialLoss
	if !o.status.DataLoss.At.IsZero() || (partial.Cause != "" && partial.Cause != wire.LossOutdatedMaster) {
		o.T.Fatalf("got %+v, want no loss", o.status)
	}
}

// replicas returns both replicas in a random order.
func (o outages) replicas() (first, second int) {
	step := 1 + o.random.IntN(2)
	return (o.master + step) % siteSize, (o.master + 2*step) % siteSize
}

func (o outages) upgradeAfterAStop() {
	o.T.Log("stop all, and upgrade")
	o.powerOff(0, 1, 2)
	o.Upgrade()
	o.check()
	o.write(siteSize - 1)
}

// boot starts two of three nodes, so that the third returns last.
func (o outages) boot() {
	if last := o.random.IntN(siteSize); len(o.Agents) > 1 {
		o.T.Logf("member %d returns last, and %d was the master", last, o.master)
		o.startExcept(last)
	}
}

func (o outages) stopAll() {
	o.T.Log("stop all")
	o.powerOff(0, 1, 2)
	o.boot()
}

func (o outages) stopOne() {
	member := o.random.IntN(siteSize)
	o.T.Logf("stop member %d, while %d is the master", member, o.master)
	o.powerOff(member)
}

func (o outages) loseMastersDisk() {
	o.T.Log("stop all, and empty the master's disk")
	o.powerOff(0, 1, 2)
	o.emptyDisk(o.master)
	o.boot()
}

func (o outages) restoreMastersDisk() {
	o.T.Log("stop all, and give the master an older disk")
	replica, _ := o.replicas()
	restore := o.saveDisk(o.master)
	o.outdate(replica, siteSize-1)

	o.powerOff(0, 1, 2)
	restore()
	o.boot()
}

func (o outages) stopAllButALaggard() {
	laggard, replica := o.replicas()
	o.T.Logf("stop all but member %d, which lags", laggard)
	reconnect := o.disconnect(laggard)
	o.outdate(replica, 1)

	o.powerOff(o.master, replica)
	reconnect()
}

// switchBackup stops all members as soon as the cluster is ready with backup again.
func (o outages) switchBackup() {
	o.T.Log("switch backup off and on, and stop all")
	for _, backup := range []bool{false, true} {
		_, err := o.api.UpdateCluster(o.T.Context(), orders, wire.UpdateCluster{Backup: &backup}, testkit.PollTimeout)
		agenttest.Must(o.T, err)
	}

	o.write(siteSize - 1)
	o.powerOff(0, 1, 2)
}
