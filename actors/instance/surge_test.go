package instance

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
	type given []func(*Input)
	for _, c := range []struct {
		name           string
		members        int
		given          given
		action, reason string
	}{
		{"the second member is added", 1, given{outdated}, "apply(2,g1)", "temporary second member"},
		{"it has no room", 2, given{outdated, down(1)}, "apply(2,g1)", "no room"},
		{"it takes over", 2, given{outdated}, "failover(", "needs a restart"},
		{"the first restarts", 2, given{handedOver, outdated}, "restart(x-redis-node-0)", "needs a restart"},
		{"the second stays meanwhile", 2, given{handedOver, down(0)}, "apply(2,g0)", ""},
		{"it stays if it stops as master", 2, given{wasMaster, down(0), down(1)}, "apply(2,g0)", ""},
		{"it hands back", 2, given{handedOver}, "failover(", ""},
		{"it leaves", 2, nil, "apply(1,g1)", ""},
		{"it makes room for a deleted master", 2, given{down(0), down(1)}, "apply(1,g1)", ""},
	} {
		in := healthy(c.members)
		in.MaySurge, in.Cluster.Replicas, in.Cluster.Quorum = true, 1, 1
		for _, change := range c.given {
			change(in)
		}
		p := MakePlan(*in)
		if got, reason := brief(p.Actions), p.Report.Status.Reason; !strings.Contains(got, c.action) || !strings.Contains(reason, c.reason) {
			t.Errorf("%s: got %q, %q; want %q, %q", c.name, got, reason, c.action, c.reason)
		}
	}
}
