package memory

import (
	"strconv"
	"strings"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/redisconf"
)

const (
	// failoverInterval is the wait before a failover is retried. A failover takes Sentinel one to
	// three seconds.
	failoverInterval = 5 * time.Second
	// restartInterval is the minimum time between restarts of members, even if the cluster looks
	// healthy again sooner.
	restartInterval = 10 * time.Second
	// defaultPriority is Redis' default replica-priority.
	defaultPriority = 100
)

// Input holds everything that MakePlan needs.
type Input struct {
	Cluster wire.Cluster
	// Stored are the cluster's instances in the store.
	Stored []wire.Instance
	// Serves is true when the node has chosen this cluster for its tag's socket.
	Serves bool
	// MaySurge allows a temporary second member. It requires a driver with a scheduler, which
	// starts the member only on a node with enough memory.
	MaySurge bool
	// Handover is the pending request, or nil.
	Handover *Handover
	Past     Past
	Now      time.Time
	Seen     Observation

	// sharedStamp is the latest stamp that this agent has seen on a majority.
	sharedStamp uint64
	// masterRemoved says that the last master of a cluster across servers or on pods was on a node that is removed.
	masterRemoved bool
}

// Past records this agent's earlier actions on the cluster.
type Past struct {
	// Applied is the generation that the driver last applied.
	Applied    uint64
	FailoverAt time.Time
	RestartAt  time.Time
	// Reign is the last master that was confirmed.
	Reign Reign
	// RefusedWrites holds each replica's Info.RefusedWrites from the last time its writers
	// were disconnected.
	RefusedWrites map[wire.FrameDBID]int64
	// stable is the address that the driver last returned from ServeMaster.
	stable wire.Endpoint
	// logged is the last plan that was logged, so that a repeated plan is logged once.
	logged string
	tls    tlsProgress
	// stalemateSince is the last result of endStalemate.
	stalemateSince time.Time
}

// Plan holds the actions of one round, in order, and the report to store afterwards.
type Plan struct {
	Actions []Action
	Report  Report
	// Handover is the decision on Input.Handover.
	Handover Decision
	Reign    Reign

	stalemateSince time.Time
}

// MakePlan is a pure function that plans one round. It follows two rules above all: never
// repair what could not be observed, and let Sentinel choose the master.
func MakePlan(in Input) Plan {
	p := planner{Input: in}
	if in.Cluster.Status.Phase == wire.PhaseRemoving {
		return Plan{Actions: []Action{Purge{}}, Report: p.unobservedStatus("")}
	}
	if in.Seen.Err == nil {
		p.master, p.agreed = in.Seen.agreed(in.Cluster.Quorum)
		p.surge()
	}
	decision := p.decide()
	var stalemateSince time.Time
	if in.Seen.Err == nil {
		p.keepPaused()
		p.demote()
		p.breakCycle()
		p.unfence()
		p.configure()
		if !p.enforce() && !p.planTLS() {
			stalemateSince = p.endStalemate()
			if !p.failover() && !p.candidateDied() && !p.apply() {
				p.restart()
			}
			p.setSentinels()
			p.resetSentinel()
		}
		p.serveTag()
		p.serveMaster()
		p.restartStalledSentinel()
	}
	return Plan{Actions: p.actions, Report: p.report(), Handover: decision, Reign: p.reign(), stalemateSince: stalemateSince}
}

type planner struct {
	Input
	// master is the member that all Sentinels name; valid if agreed.
	master  wire.Endpoint
	agreed  bool
	actions []Action
	surging bool // see surge
	// storesForce says that this round has accepted a forced choice.
	storesForce bool
}

func (p *planner) do(a Action) { p.actions = append(p.actions, a) }

// isSurplus reports whether a member is surplus because the cluster shrank.
func (p *planner) isSurplus(m *Member) bool { return m.Ordinal >= p.Cluster.Replicas }

func (p *planner) shrinks() bool {
	for i := range p.Seen.Members {
		if p.isSurplus(&p.Seen.Members[i]) {
			return true
		}
	}
	return false
}

// masterMember returns the member that all Sentinels name as master. It returns nil unless
// that member confirms its role.
func (p *planner) masterMember() *Member {
	if !p.agreed {
		return nil
	}
	m := p.Seen.memberAt(p.master)
	if m == nil || !m.Answers() || m.Info.Role != wire.RoleMaster {
		return nil
	}
	return m
}

// configure corrects the settings of each reachable Redis. Members that must not become
// master get priority 0.
func (p *planner) configure() {
	for i := range p.Seen.Members {
		m := &p.Seen.Members[i]
		if !m.Answers() {
			continue
		}
		if options := p.options(m); len(options) > 0 {
			p.do(ConfigSet{Member: m.ID, Redis: m.redis(), Options: options})
		}
	}
}

func (p *planner) options(m *Member) map[string]string {
	spec, have := &p.Cluster.ClusterSpec, m.Info.Settings
	options := bufferOptions(spec.MaxMemory, have.Others)
	if have.MaxMemory != spec.MaxMemory {
		options["maxmemory"] = strconv.FormatInt(spec.MaxMemory, 10)
	}
	if have.Policy != spec.MaxMemoryPolicy {
		options["maxmemory-policy"] = spec.MaxMemoryPolicy
	}
	if have.AppendOnly != spec.Backup {
		options["appendonly"] = map[bool]string{true: "yes", false: "no"}[spec.Backup]
	}
	for name, value := range spec.Settings {
		if m.lacksSetting(name) {
			continue
		}
		// Set another unknown parameter anyway, so that Redis' error is reported.
		if current, known := have.Others[name]; !known || !wire.SameSetting(name, current, value) {
			options[name] = value
		}
	}
	p.resumePings(m, options)
	p.guard(m, options)
	p.liftHold(m, options)
	empty := have.RefusesStale && !m.hasData()
	if have.RefusesStale && !empty {
		options[serveStaleName] = "yes" // otherwise the member would refuse reads during each failover
	}
	switch {
	case p.isExcluded(m) && have.Priority != 0:
		options[priorityName] = "0"
	case !p.isExcluded(m) && have.Priority == 0 && !empty:
		options[priorityName] = strconv.Itoa(defaultPriority)
	}
	return options
}

// bufferOptions returns new values for the buffer limits that do not fit maxMemory. A
// member has such limits if it started with another maxmemory or under an earlier version.
func bufferOptions(maxMemory int64, have wire.RedisSettings) map[string]string {
	options := map[string]string{}
	clientMemory, outputBuffer := redisconf.ClientLimits(maxMemory)
	if current, known := have[redisconf.ClientMemory]; known && current != clientMemory {
		options[redisconf.ClientMemory] = clientMemory
	}
	// Redis reports the limits of the other client classes after that of "normal".
	if current, known := have[redisconf.OutputBuffer]; known && !strings.HasPrefix(current, outputBuffer+" ") {
		options[redisconf.OutputBuffer] = outputBuffer
	}
	// The replication backlog counts as used memory and never empties, so an oversized backlog
	// leaves no room for frames.
	if current, err := strconv.ParseInt(have[backlogName], 10, 64); err == nil {
		if fits := redisconf.Backlog(current, maxMemory); fits < current {
			options[backlogName] = strconv.FormatInt(fits, 10)
		}
	}
	return options
}

// apply plans an Apply if the spec changed, members must start or leave, or files are
// lost. It reports whether it did.
func (p *planner) apply() bool {
	spec, generation := p.Cluster.ClusterSpec, p.Cluster.Generation
	if p.shrinks() && !p.mayShrink() && !p.surgeAbandoned() {
		spec.Replicas, generation = p.coveringReplicas(), 0
	}
	if p.tlsDeferred() {
		spec.TLS, generation = !spec.TLS, 0
	}
	if generation != 0 && (p.Past.Applied != generation || p.shrinks()) || !p.allRunning(spec.Replicas) || p.Seen.FilesLost {
		p.do(Apply{Spec: spec, Generation: generation})
		return true
	}
	return false
}

// coveringReplicas returns the replica count that keeps every existing member.
func (p *planner) coveringReplicas() int {
	n := p.Cluster.Replicas
	for _, m := range p.Seen.Members {
		n = max(n, m.Ordinal+1)
	}
	return n
}

// mayShrink reports whether surplus members may be removed. That requires a confirmed
// master that is not itself surplus, and that writes no longer wait for those members.
func (p *planner) mayShrink() bool {
	if len(p.Stored) > 0 && p.Stored[0].JoinedMembers > p.Cluster.Replicas {
		return false
	}

	m := p.masterMember()
	return m != nil && !p.isSurplus(m)
}

// allRunning reports whether the members 0..n-1 were all seen to run.
func (p *planner) allRunning(n int) bool {
	for ordinal := range n {
		m := p.Seen.ordinal(ordinal)
		if m == nil || !m.Redis.Running || !m.Sentinel.Running {
			return false
		}
	}
	return true
}

func (p *planner) serveTag() {
	if m := p.masterMember(); m != nil && p.Serves {
		p.do(ServeTag{Tag: p.Cluster.NodeTag, Member: m.ID})
	}
}
