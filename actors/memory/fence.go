package memory

import (
	"context"
	"slices"
	"strings"

	"github.com/redis/go-redis/v9"
)

// During a hand-over, the master's write pause ends after a fixed time. If the agent has
// not demoted the master by then, the master would acknowledge writes that its successor
// never gets. The master is therefore also fenced: it accepts writes only while a replica
// follows it. The fence needs no agent to be correct. After a completed failover the
// replicas have left, so writes fail. After an aborted failover they are still there, so
// writes succeed.
const (
	minReplicasName = "min-replicas-to-write"
	maxLagName      = "min-replicas-max-lag"
	// fenceLag, in seconds, is shorter than the pause, so that a stalled replica no
	// longer counts when the pause ends. It also distinguishes a fence from the
	// permanent setting on Kubernetes.
	fenceLag = "7"
	// defaultLag is Redis' default.
	defaultLag = "10"
)

func fence(ctx context.Context, rdb *redis.Client) error {
	return normalizeError(rdb.Do(ctx, "CONFIG", "SET", minReplicasName, 1, maxLagName, fenceLag).Err())
}

func unfence(ctx context.Context, rdb *redis.Client) error {
	return normalizeError(rdb.Do(ctx, "CONFIG", "SET", minReplicasName, 0, maxLagName, defaultLag).Err())
}

// mayFence reports whether the cluster's settings leave both fence parameters unset, so
// that the agent may change them. A user who sets min-replicas-to-write must keep it at 1 or
// more, or a planned failover has no fence and may lose writes.
func (p *planner) mayFence() bool {
	return p.Cluster.Settings[minReplicasName] == "" && p.Cluster.Settings[maxLagName] == ""
}

// needsFence reports whether a master would take writes without any replica. That includes
// one with an earlier fence, because the same round removes that fence.
func (p *planner) needsFence(m *Member) bool {
	return p.mayFence() && m.Info.Settings.Others[minReplicasName] == "0" || p.fenced(m)
}

func (p *planner) fenced(m *Member) bool {
	have := m.Info.Settings.Others
	return m.Answers() && p.mayFence() && have[minReplicasName] == "1" && have[maxLagName] == fenceLag
}

// unfence removes the fences that hand-overs have left.
func (p *planner) unfence() {
	for i := range p.Seen.Members {
		if m := &p.Seen.Members[i]; p.fenced(m) && p.handoverHasEnded(m) {
			p.do(Unfence{Member: m.ID, Redis: m.redis()})
		}
	}
}

// handoverHasEnded reports whether a member has become a replica, or all Sentinels still name it
// as master while no failover is in progress.
func (p *planner) handoverHasEnded(m *Member) bool {
	return !m.reportsMaster() || (m == p.masterMember() && !p.Seen.failingOver() && !p.Seen.anySentinelUnreachable())
}

// promotion returns the replica that a Sentinel has chosen but not yet seen as
// master, and the master that it is to replace. Either may be nil.
func (o *Observation) promotion() (chosen, old *Member) {
	for _, r := range o.reports() {
		for _, replica := range r.Replicas {
			if replica.Endpoint != r.Master && slices.Contains(strings.Split(replica.Flags, ","), "promoted") {
				return o.memberAt(replica.Endpoint), o.memberAt(r.Master)
			}
		}
	}
	return nil, nil
}

// keepPaused keeps a master paused while Sentinel waits to promote the successor. A
// stalled replica is promoted when it resumes, and would lack any writes that the master
// had accepted in the meantime.
func (p *planner) keepPaused() {
	if _, old := p.Seen.promotion(); old.reportsMaster() {
		p.do(KeepPaused{Member: old.ID, Redis: old.redis()})
	}
}

// candidateDied reports whether Sentinel waits to promote a member that has died.
// That member must not start now: it would be promoted while it is empty, and all
// others would copy from it.
func (p *planner) candidateDied() bool {
	chosen, _ := p.Seen.promotion()
	return chosen != nil && !chosen.Redis.Running
}
