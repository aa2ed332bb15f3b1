package memory

import (
	"slices"
	"strconv"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/sentinel"
)

// infoPeriod is how often Sentinels read INFO to learn the replicas and their offsets.
// With the default of ten seconds they would choose by stale offsets.
const infoPeriod = time.Second

// toleratedPeriods is for how many down-after periods a replica may have lost its link before a forced
// failover raises the period. It is half of Sentinel's limit, because the outage goes on.
const toleratedPeriods = 5

// timeoutStep separates the failover timeouts of two Sentinels. It doubles in their retries, and so
// exceeds the random delay of up to a second that Sentinel adds.
const timeoutStep = time.Second

// setSentinels corrects the settings of each reachable Sentinel.
func (p *planner) setSentinels() {
	for i := range p.Seen.Members {
		m := &p.Seen.Members[i]
		if !m.Sentinel.Running || m.Says.Err != nil {
			continue
		}
		set := SentinelSet{Member: m.ID, Sentinel: m.sentinel(), Options: p.sentinelOptions(m)}
		if m.Says.InfoPeriod > infoPeriod.Milliseconds() {
			set.InfoPeriod = infoPeriod
		}
		if m.Says.Failover == sentinel.Allowed { // SENTINEL FAILOVER can lose writes
			set.Failover = sentinel.Denied
		}
		if len(set.Options) > 0 || set.InfoPeriod != 0 || set.Failover != "" {
			p.do(set)
		}
	}
}

func (p *planner) sentinelOptions(m *Member) map[string]string {
	r, options := &m.Says, map[string]string{}
	set := func(name string, have, want int64) {
		if have != want {
			options[name] = strconv.FormatInt(want, 10)
		}
	}
	spec := &p.Cluster.ClusterSpec
	set("quorum", int64(r.Quorum), int64(spec.Quorum))
	set("down-after-milliseconds", r.DownAfter, p.downAfter(r))
	set("failover-timeout", r.FailoverTimeout, p.failoverTimeout(m))
	set("parallel-syncs", int64(r.ParallelSyncs), int64(spec.ParallelSyncs))
	return options
}

// failoverTimeout returns the failover timeout for a member's Sentinel, in milliseconds.
//
// Sentinels repeat a tied election after twice this time. With equal timeouts they may tie again and
// again, because each writes its own vote to disk before it asks for the others. So across nodes,
// where a dead master is left to an election, each gets a timeout of its own. The master's Sentinel
// gets the longest, because it dies with the master.
func (p *planner) failoverTimeout(m *Member) int64 {
	if !p.Cluster.AcrossNodes {
		return p.Cluster.FailoverTimeout
	}

	master := p.Seen.memberAt(p.master)
	if master == nil {
		return m.Says.FailoverTimeout
	}

	timeout := p.Cluster.FailoverTimeout
	for i := range p.Seen.Members {
		if other := &p.Seen.Members[i]; other != master && (m == master || other.Ordinal < m.Ordinal) {
			timeout += timeoutStep.Milliseconds()
		}
	}
	return timeout
}

// downAfter returns the down-after period for a Sentinel, in milliseconds. It is the cluster's setting,
// unless that would prevent the forced failover from a dead master.
//
// Sentinel never promotes a replica that lost its link more than ten periods before Sentinel saw the
// master fail. A Sentinel that has started long after the master's death would thus refuse all replicas.
func (p *planner) downAfter(r *sentinel.Report) int64 {
	setting := p.Cluster.DownAfter

	// A master's backup may be much newer than such a replica, and the failover would wipe it.
	master := p.Seen.memberAt(p.master)
	if master == nil || master.Redis.Running || p.Cluster.Backup || !slices.Contains(p.forDeadMaster(), r.Sentinel) {
		return setting
	}

	var outage int64
	for i := range p.Seen.Members {
		if m := &p.Seen.Members[i]; m.wasInSync(p.master) {
			outage = max(outage, m.Info.linkDownFor.Milliseconds())
		}
	}

	switch {
	case outage <= toleratedPeriods*setting:
		return setting
	case outage <= toleratedPeriods*r.DownAfter:
		return r.DownAfter
	}
	return outage
}

// resetSentinel makes one Sentinel forget removed members. After a reset it briefly knows
// no replica and cannot fail over. So the cluster must be healthy, and all Sentinels must
// know all members.
func (p *planner) resetSentinel() {
	if !p.healthyExcept(nil) {
		return
	}
	var stale *Member
	for i := range p.Seen.Members {
		m := &p.Seen.Members[i]
		if !p.sentinelKnowsAll(m) {
			return
		}
		if stale == nil && p.sentinelListsRemoved(m) {
			stale = m
		}
	}
	if stale != nil {
		p.do(SentinelReset{Member: stale.ID, Sentinel: stale.sentinel()})
	}
}

// healthyExcept reports whether exactly the desired members run, agree on a reachable
// master and are in sync. The given member, if not nil, need not be in sync.
func (p *planner) healthyExcept(except *Member) bool {
	if p.masterMember() == nil || p.Seen.failingOver() || p.shrinks() || !p.allRunning(p.Cluster.Replicas) {
		return false
	}
	for i := range p.Seen.Members {
		m := &p.Seen.Members[i]
		if m.Says.Err != nil || m.Redis.Ending || m != except && m.redis() != p.master && !m.inSync(p.master) {
			return false
		}
	}
	return true
}

// sentinelKnowsAll reports whether the member's Sentinel knows every replica and every
// other Sentinel.
func (p *planner) sentinelKnowsAll(m *Member) bool {
	for i := range p.Seen.Members {
		e := p.Seen.Members[i].redis()
		if e != p.master && !listsEndpoint(&m.Says, e) {
			return false
		}
	}
	return m.Says.Others >= len(p.Seen.Members)-1
}

// sentinelListsRemoved reports whether the member's Sentinel still lists removed members.
func (p *planner) sentinelListsRemoved(m *Member) bool {
	for _, r := range m.Says.Replicas {
		if p.Seen.memberAt(r.Endpoint) == nil {
			return true
		}
	}
	return m.Says.Others > len(p.Seen.Members)-1
}

func listsEndpoint(r *sentinel.Report, e wire.Endpoint) bool {
	for _, replica := range r.Replicas {
		if replica.Endpoint == e {
			return true
		}
	}
	return false
}
