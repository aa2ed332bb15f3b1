package memory

import (
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/newest"
	"github.com/framedb/framedb/internal/memory/sentinel"
)

// failover plans a failover if one is due and reports whether it did. A failover is due if
// the master must leave or hand over, or is about to be stopped. It is also due if the master
// has stopped, because waiting for Sentinel's down-after period gains nothing then. An
// unreachable master is left to Sentinel.
func (p *planner) failover() bool {
	m := p.Seen.memberAt(p.master)
	switch {
	case m == nil:
	case !m.Redis.Running:
		return p.start(Failover{Sentinels: p.forDeadMaster()})
	case (p.isSurplus(m) || m.Redis.Ending || p.Handover != nil) && p.masterMember() == m:
		return p.handOver()
	}
	return false
}

// handOver plans a failover from a running master to a synced replica.
func (p *planner) handOver() bool {
	return p.start(Failover{Sentinels: p.forLiveMaster(), Pause: p.master, Heirs: p.successors(), Fence: p.needsFence(p.masterMember())})
}

// start plans f if a suitable Sentinel exists and no failover is in progress.
func (p *planner) start(f Failover) bool {
	if !p.agreed || len(f.Sentinels) == 0 || p.Seen.failingOver() || p.Now.Sub(p.Past.FailoverAt) < failoverInterval {
		return false
	}
	p.do(f)
	return true
}

// restart restarts the members that need it, one at a time and only while all others are
// healthy. The master goes last, after handing over. A former master that still acts as
// master is restarted at once, because any write that it accepts is lost. That does not apply
// while it is being demoted: its Sentinel may still have to reconfigure the other replicas.
func (p *planner) restart() {
	master := p.masterMember()
	if master == nil || p.Now.Sub(p.Past.RestartAt) < restartInterval {
		return
	}

	demoted, _ := p.replaced()
	for i := range p.Seen.Members {
		m := &p.Seen.Members[i]
		if m == master || m == demoted || !m.Redis.NeedsRestart {
			continue
		}
		if m.Answers() && m.Info.Role == wire.RoleMaster || p.healthyExcept(m) {
			p.do(Restart{Member: m.ID})
			return
		}
	}
	if master.Redis.NeedsRestart && p.healthyExcept(nil) {
		p.handOver()
	}
}

// forDeadMaster returns the Sentinels that would choose the most advanced replica.
// Sentinels choose by offsets that may be stale, so asking another one could lose
// replicated writes. The result is empty unless every running member answers and no member
// claims to be master.
func (p *planner) forDeadMaster() []wire.Endpoint {
	maxOffset := int64(-1)
	for i := range p.Seen.Members {
		m := &p.Seen.Members[i]
		if m.Redis.Running && !m.Answers() || m.Answers() && m.Info.Role == wire.RoleMaster {
			return nil
		}
		if m.wasInSync(p.master) && !p.isOutdated(m) {
			maxOffset = max(maxOffset, m.Info.Offset)
		}
	}
	return p.usableSentinels(bestCandidates, func(m *Member) bool {
		return m.wasInSync(p.master) && m.Info.Offset == maxOffset
	})
}

// isOutdated reports whether a member provably lacks writes that a majority has had.
func (p *planner) isOutdated(m *Member) bool {
	record := newest.RecordOf(&p.Cluster)
	return newest.IsOlder(record.Number(m.stamp), max(record.Noted, p.sharedStamp))
}

// forLiveMaster returns the Sentinels whose candidates are all in sync and not barred.
// Because the master is still running, the failover can wait until such a Sentinel exists.
func (p *planner) forLiveMaster() []wire.Endpoint {
	return p.usableSentinels(candidates, func(m *Member) bool {
		return m.inSync(p.master)
	})
}

// usableSentinels returns the Sentinels whose candidates are all good and not barred.
// It omits a Sentinel that has not learned the newest config-epoch yet. Its failover could reuse
// that epoch, and Sentinels that name different masters in one epoch never agree.
func (p *planner) usableSentinels(from func(*sentinel.Report) []sentinel.Replica, acceptable func(*Member) bool) []wire.Endpoint {
	var fit []wire.Endpoint
	for _, r := range p.Seen.reports() {
		replicas := from(&r)
		bad := slices.ContainsFunc(replicas, func(replica sentinel.Replica) bool {
			m := p.Seen.memberAt(replica.Endpoint)
			return m == nil || p.isExcluded(m) || !acceptable(m)
		})
		if len(replicas) > 0 && !bad && r.Epoch == p.Seen.newestReport().Epoch && !p.sentinelIsStopping(r.Sentinel) {
			fit = append(fit, r.Sentinel)
		}
	}
	return fit
}

// sentinelIsStopping reports whether a Sentinel is about to be stopped. If it led a failover, it
// could stop before it has reconfigured the other replicas.
func (p *planner) sentinelIsStopping(e wire.Endpoint) bool {
	return slices.ContainsFunc(p.Seen.Members, func(m Member) bool { return m.Sentinel.Ending && m.sentinel() == e })
}

// candidates returns the replicas that a Sentinel may promote.
func candidates(r *sentinel.Report) []sentinel.Replica {
	return slices.DeleteFunc(slices.Clone(r.Replicas), func(replica sentinel.Replica) bool {
		return replica.Down || replica.Priority == 0
	})
}

// bestCandidates returns the candidates that a Sentinel ranks best. Sentinel breaks ties by run
// ID, which the report lacks.
func bestCandidates(r *sentinel.Report) []sentinel.Replica {
	all := candidates(r)
	if len(all) == 0 {
		return nil
	}
	better := func(a, b sentinel.Replica) int {
		if a.Priority != b.Priority {
			return a.Priority - b.Priority
		}
		return int(b.Offset - a.Offset)
	}
	best := slices.MinFunc(all, better)
	return slices.DeleteFunc(all, func(replica sentinel.Replica) bool { return better(replica, best) != 0 })
}
