package clusters

import (
	"slices"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestLossOfAllBackupsIsReported(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, agenttest.Binary())
	s.awaitStamp()

	s.powerOff(0, 1, 2)
	for member := range siteSize {
		s.emptyDisk(member)
	}
	s.StartReady()
	s.awaitReady()

	s.Agents[0].AwaitStatus(6, "cluster orders restarted empty")
	if got := s.status.PartialLoss; got.Cause != "" {
		t.Errorf("got the partial loss %+v, want only the whole one", got)
	}
}

func TestLossOfTheNewestBackupsIsReported(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, agenttest.Binary())
	s.awaitStamp()
	restores := []func(){s.saveDisk(0), s.saveDisk(1), s.saveDisk(2)}
	s.outdate(1, siteSize-1)

	// A new owner notes the stamp as soon as the data rests.
	latest := s.stampOf(s.master)
	s.Agents[0].MustStop()
	s.StartReady()
	testkit.Until(t, "a later note", testkit.Holds(func() bool {
		s.awaitReady()
		return s.status.Stamp >= latest
	}))

	s.powerOff(0, 1, 2)
	for _, restore := range restores {
		restore()
	}
	s.StartReady()
	s.Agents[0].AwaitStatus(6, "cluster orders may have lost writes", "no member had the newest data")
	agenttest.Must(t, agenttest.ContainsAll(s.Agents[0].Metrics(), `framedb_cluster_partial_loss_timestamp_seconds{cluster="orders"}`))
}

func TestMajorityWithTheMasterStartsWithoutTheThirdNode(t *testing.T) {
	t.Parallel()
	s := newSite(t, siteSize, agenttest.Binary())
	s.powerOff(0, 1, 2)

	s.startExcept((s.master + 1) % siteSize)
	testkit.Eventually(t, func() error { return s.hasInfo(s.master, "role:master", "state=online") })

	outages{site: s}.check()
}

func TestForcedMasterStaysWhenANewerCopyReturns(t *testing.T) {
	t.Parallel()
	s := newSite(t, siteSize, agenttest.Binary())
	s.awaitStamp()
	former, second, third := s.master, (s.master+1)%siteSize, (s.master+2)%siteSize
	restore, kept := s.saveDisk(second), len(s.ledger)
	s.outdate(third, siteSize-1)

	s.powerOff(0, 1, 2)
	restore()
	s.emptyDisk(third)
	via := s.startExcept(former)

	via.AwaitStatus(6, "waits for "+string(orders.Member(former)), "--to "+string(orders.Member(second))+" --force", "Bring back the members")
	via.AwaitOutput("cluster failover orders", 5, "--force")
	via.Framedb("cluster failover orders --force", 2, "--to")
	via.Framedb("cluster failover orders --force --wait 2m --to "+string(orders.Member(second)), 0, "given up")
	via.AwaitStatus(6, "a forced failover or the removal of a node gave up")

	s.StartReady()
	s.awaitReady()
	if got, want := s.missing(), s.ledger[kept:]; s.master != second || !slices.Equal(got, want) {
		t.Errorf("got the master %d without %v, want %d without %v", s.master, got, second, want)
	}
	if s.status.PartialLoss.Cause != wire.LossForced || s.status.ForcedMaster != "" {
		t.Errorf("got %+v, want a finished forced choice", s.status)
	}
}

func TestNodeRemoveEndsAWaitAndReportsThat(t *testing.T) {
	t.Parallel()
	s := newSite(t, siteSize, agenttest.Binary())
	s.awaitStamp()
	s.powerOff(0, 1, 2)

	via := s.startExcept(s.master)
	via.AwaitStatus(6, "waits for "+string(orders.Member(s.master)))
	via.AwaitOutput("node remove "+string(s.members[s.master].Node), 0)
	via.AwaitStatus(6, "cluster orders may have lost writes")

	s.api = via.Client()
	if lost := s.missing(); len(lost) > 0 {
		t.Errorf("got the cluster without %v, want all that both replicas had confirmed", lost)
	}
}
