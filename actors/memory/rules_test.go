package memory

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/sentinel"
)

// anyInput is a cluster in which anything may be wrong.
func anyInput(t *rapid.T) *Input {
	in := healthy(rapid.IntRange(1, 5).Draw(t, "members"))
	n := len(in.Seen.Members)
	promote(in, rapid.IntRange(0, n-1).Draw(t, "master"))
	if want := rapid.IntRange(1, n).Draw(t, "replicas"); want < n {
		shrink(in, want)
	}
	if rapid.Bool().Draw(t, "demoted") {
		demoted(in)
	}
	if rapid.Bool().Draw(t, "asked for") {
		in.Handover = &Handover{
			To:   rapid.SampledFrom([]wire.FrameDBID{"", "x-redis-node-0", "x-redis-node-1", "nobody"}).Draw(t, "to"),
			From: rapid.SampledFrom([]wire.FrameDBID{"", "x-redis-node-0"}).Draw(t, "from"),
		}
	}
	in.Past.Reign = Reign{redisAt(rapid.IntRange(0, n).Draw(t, "was master")), uint64(rapid.IntRange(1, 4).Draw(t, "in epoch"))}
	in.Serves = rapid.Bool().Draw(t, "serves")
	in.Seen.FilesLost = rapid.Bool().Draw(t, "files lost")
	for i := range in.Seen.Members {
		injectFault(t, &in.Seen.Members[i], n)
	}
	if rapid.IntRange(0, 9).Draw(t, "blind") == 0 {
		in.Seen.Err = errUnobserved
	}
	return in
}

func injectFault(t *rapid.T, m *Member, n int) {
	sometimes := func(desc string) bool { return rapid.IntRange(0, 4).Draw(t, desc) == 0 }
	if sometimes("dead") {
		m.stop()
	} else if sometimes("silent") {
		m.InfoErr = errUnobserved
	}
	m.Redis.NeedsRestart = m.Redis.Running && sometimes("needs a restart")
	if sometimes("role") {
		m.Info.Role = wire.RoleMaster
	}
	m.Info.Offset = int64(rapid.SampledFrom([]int{0, neverSynced, 900, 1000}).Draw(t, "offset"))
	m.Info.LinkUp = !sometimes("unlinked")
	m.Info.Syncing = sometimes("syncing")
	if sometimes("another master") {
		m.Says.Master = redisAt(rapid.IntRange(0, n).Draw(t, "named"))
		m.Says.Epoch = uint64(rapid.IntRange(2, 4).Draw(t, "epoch"))
	}
	if sometimes("stale") {
		m.Says.Others++
	}
	if sometimes("silent Sentinel") {
		m.Says = sentinel.Report{Err: errUnobserved}
	}
	if sometimes("dead Sentinel") {
		m.Sentinel.Running, m.Says = false, sentinel.Report{Err: errNotRunning}
	}
}

// TestPlanInvariantsHold checks what must hold whatever is seen.
func TestPlanInvariantsHold(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		in := anyInput(t)
		plan := MakePlan(*in)
		p := planner{Input: *in}
		p.master, p.agreed = in.Seen.agreed(in.Cluster.Quorum)
		if in.Seen.Err != nil && len(plan.Actions) > 0 {
			t.Fatalf("%s, though nothing could be seen", summarize(plan.Actions))
		}
		for _, a := range plan.Actions {
			checkRule(t, &p, a)
		}
	})
}

func checkRule(t *rapid.T, p *planner, a Action) {
	named := p.Seen.memberAt(p.master)
	switch a := a.(type) {
	case Failover:
		if !p.agreed || named == nil || named.Redis.Running && !p.isSurplus(named) && !named.Redis.NeedsRestart && p.Handover == nil {
			t.Fatalf("a failover away from a master that may be well")
		}
		if named.Redis.Running != (a.Pause == named.redis()) {
			t.Fatalf("a failover with %v held", a.Pause)
		}
		checkSuccessors(t, p, a)
	case Apply:
		stays := p.agreed && named != nil && named.Answers() && named.Ordinal < a.Spec.Replicas
		if a.Spec.Replicas < p.coveringReplicas() && !stays {
			t.Fatalf("members are ended while the master is unknown or among them")
		}
	case Follow:
		old, nextMaster := p.Seen.memberAt(a.Redis), p.Seen.memberAt(a.Master)
		if old == nextMaster || !old.reportsMaster() || !nextMaster.reportsMaster() || a.Master != p.Seen.newestReport().Master || a.Redis != p.Past.Reign.Master ||
			slices.ContainsFunc(p.Seen.Members, func(m Member) bool { return m.Sentinel.Running && m.Says.Err != nil }) {
			t.Fatalf("%v is to follow %v, which did not take over from it", a.Redis, a.Master)
		}
	case Restart:
		if m := p.Seen.memberAt(p.master); m == nil || !m.Answers() || m.Info.Role != wire.RoleMaster || m.ID == a.Member {
			t.Fatalf("%s is restarted, and no other is known to be master", a.Member)
		}
	case SentinelReset:
		for i := range p.Seen.Members {
			if m := &p.Seen.Members[i]; !m.Answers() || m.Says.Err != nil || m.redis() != p.master && !m.inSync(p.master) {
				t.Fatalf("a Sentinel is reset while %s is not well", m.ID)
			}
		}
	case ConfigSet:
		if m := p.Seen.memberAt(a.Redis); m == nil || !m.Answers() {
			t.Fatalf("a member is set up that was not seen")
		}
	case SentinelSet:
		if m := p.Seen.ordinal(a.Sentinel.Port - 7000); m.Says.Err != nil {
			t.Fatalf("a Sentinel is set up that was not seen")
		}
	case ServeTag:
		if named == nil || !named.Answers() || named.Info.Role != wire.RoleMaster || named.ID != a.Member {
			t.Fatalf("the tag leads to a member that does not say it is master")
		}
	}
}

// checkSuccessors checks that every replica that the Sentinels may choose stays and has the
// highest offset.
func checkSuccessors(t *rapid.T, p *planner, f Failover) {
	maxOffset := int64(-1)
	for i := range p.Seen.Members {
		if m := &p.Seen.Members[i]; m.Answers() && m.follows(p.master) && !m.Info.Syncing && m.Info.Offset != neverSynced {
			maxOffset = max(maxOffset, m.Info.Offset)
		}
	}
	for i := range p.Seen.Members {
		if m := &p.Seen.Members[i]; slices.Contains(f.Sentinels, m.sentinel()) {
			for _, replica := range bestCandidates(&m.Says) {
				nextMaster := p.Seen.memberAt(replica.Endpoint)
				if nextMaster == nil || p.isSurplus(nextMaster) || !nextMaster.Answers() || f.Pause.Port == 0 && nextMaster.Info.Offset < maxOffset {
					t.Fatalf("%s may become master", address(replica.Endpoint))
				}
			}
		}
	}
}
