package spread

import (
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/deploy/newest"
)

// backedUp returns the members of healthy with backups, and the row of their cluster.
func backedUp() (members, *wire.Cluster) {
	ms := healthy()
	for i := range ms {
		backUp(&ms[i], 1)
	}
	return ms, &wire.Cluster{Name: "x", ClusterSpec: wire.ClusterSpec{Backup: true}}
}

func TestStartNeedsNoMajorityForAForcedMaster(t *testing.T) {
	ms, row := backedUp()
	silence(&ms[0])
	silence(&ms[1])
	stop(ms, 2)
	row.Status.ForcedMaster = row.Name.Member(2)

	if got, want := ms.start(row).orders[2].Sentinel, ms[2].redis(); got == nil || got.Master != want {
		t.Errorf("got the claim %v, want the master %v", got, want)
	}
}

func TestStartAnnouncesAForgottenMasterOnlyIfNoSentinelMayKnowAnother(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*member)
		want   string
	}{
		"all have forgotten": {func(*member) {}, "0:watch-a0 1:watch-a0 2:watch-a0"},
		"a silent node":      {silence, ""},
		"a running Sentinel": {func(m *member) { m.Member.Sentinel.Running = true }, ""},
	} {
		ms, row := backedUp()
		for i := range ms {
			ms[i].Claim, ms[i].Member.Sentinel.Running = nil, false
		}

		c.change(&ms[2])
		if got := describe(ms.start(row)); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestStartWaitsForASilentNodeWhoseRedisListens(t *testing.T) {
	for listens, want := range map[bool]bool{false: true, true: false} {
		ms, row := backedUp()
		stop(ms, 0, 1)
		silence(&ms[2])
		ms[2].listens = listens

		if got := ms.start(row).orders[0].Redis != nil; got != want {
			t.Errorf("listens is %v: got a start of the master: %v, want %v", listens, got, want)
		}
	}
}

func TestStartDoesNotOverwriteAFormerMastersBackupBeforeComparingIt(t *testing.T) {
	ms, row := backedUp()
	ms[1].Follows, ms[1].Member.Sentinel.Running = ms[1].redis(), false

	if got, want := describe(ms.start(row)), "1:stop 1:watch-a4"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestStartComparesWithTheRedisOfASilentMaster(t *testing.T) {
	withStamp := func(number uint64) deploy.Copy {
		return deploy.Copy{HasKeys: true, Stamp: deploy.Stamp{Number: number}}
	}
	for name, c := range map[string]struct {
		answer         newest.Member
		orders, reason string
	}{
		"the newest data": {newest.Member{State: newest.Master, Copy: withStamp(10)}, "1:watch-a4 1:follow-a 2:watch-a4 2:follow-a", ""},
		"older data":      {newest.Member{State: newest.Master, Copy: withStamp(7)}, "1:watch-a4 2:watch-a4", "waits for x-redis-node-0 to stop"},
		"it is loading":   {newest.Member{Loading: true}, "1:watch-a4 2:watch-a4", "which is loading"},
		"no answer":       {newest.Member{}, "1:watch-a4 2:watch-a4", "--force"},
	} {
		ms, row := backedUp()
		silence(&ms[0])
		stop(ms, 1, 2)
		ms[1].Copy, ms[2].Copy = withStamp(10), withStamp(10)

		c.answer.Addr = ms[0].redis()
		ms.learn([]newest.Member{c.answer})
		plan := ms.start(row)
		if got := describe(plan); got != c.orders || !strings.Contains(plan.holdReasons[1], c.reason) {
			t.Errorf("%s: got %q and %q, want %q and %q", name, got, plan.holdReasons[1], c.orders, c.reason)
		}
	}
}

func TestStartOrdersNoRedisThatRunsOrHasAnUnreadableBackup(t *testing.T) {
	ms, row := backedUp()
	ms[1].Member.Redis.Running, ms[1].Member.Redis.Absent = false, true

	if got := describe(ms.start(row)); got != "" {
		t.Errorf("got %q, want no order", got)
	}
}

func TestSilentMasterThatNoSentinelNamesStaysUnknown(t *testing.T) {
	ms, _ := backedUp()
	silence(&ms[2])
	ms.learn([]newest.Member{{Addr: ms[2].redis(), State: newest.Master}})

	if got := ms[2].state(); got != newest.Unknown {
		t.Errorf("got the state %v, want unknown", got)
	}
}
