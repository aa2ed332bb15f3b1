package memory

import (
	"strings"
	"testing"
)

func TestSingleMemberRestartsWithSurgeMember(t *testing.T) {
	t.Parallel()
	outdated := func(in *Input) { lostSocket(in, 0) }
	handedOver := func(in *Input) { promote(in, 1) }
	down := func(ordinal int) func(*Input) {
		return func(in *Input) {
			m := &in.Seen.Members[ordinal]
			m.stop()
			m.Redis.Reason, m.Sentinel.Running, m.Says.Err = "no room", false, errNotRunning
		}
	}
	wasMaster := func(in *Input) { in.Cluster.Status.Master = "x-redis-node-1" }
	type mutations []func(*Input)
	for _, c := range []struct {
		name           string
		members        int
		setup          mutations
		action, reason string
	}{
		{"the second member is added", 1, mutations{outdated}, "apply(2,g1)", "temporary second member"},
		{"it has no room", 2, mutations{outdated, down(1)}, "apply(2,g1)", "no room"},
		{"it takes over", 2, mutations{outdated}, "failover(", "needs a restart"},
		{"the first restarts", 2, mutations{handedOver, outdated}, "restart(x-redis-node-0)", "needs a restart"},
		{"the second stays meanwhile", 2, mutations{handedOver, down(0)}, "apply(2,g0)", ""},
		{"it stays if it stops as master", 2, mutations{wasMaster, down(0), down(1)}, "apply(2,g0)", ""},
		{"it hands back", 2, mutations{handedOver}, "failover(", ""},
		{"it leaves", 2, nil, "apply(1,g1)", ""},
		{"it makes room for a deleted master", 2, mutations{down(0), down(1)}, "apply(1,g1)", ""},
	} {
		in := healthy(c.members)
		in.MaySurge, in.Cluster.Replicas, in.Cluster.Quorum = true, 1, 1
		for _, change := range c.setup {
			change(in)
		}
		p := MakePlan(*in)
		if got, reason := summarize(p.Actions), p.Report.Status.Reason; !strings.Contains(got, c.action) || !strings.Contains(reason, c.reason) {
			t.Errorf("%s: got %q, %q; want %q, %q", c.name, got, reason, c.action, c.reason)
		}
	}
}
