package memory

import (
	"context"
	"fmt"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/newest"
)

// maxMissedRounds is how many rounds must find the chosen member silent before a forced choice is refused.
// One is not enough, because a stopped member counts as running whenever its node answers late.
const maxMissedRounds = 4

// forcePromotion makes a running replica a master, because an operator has forced that choice. The driver
// then tells the Sentinels.
type forcePromotion struct {
	member wire.FrameDBID
	redis  wire.Endpoint
}

func (a forcePromotion) String() string { return fmt.Sprintf("make %s master", a.member) }

func (w *worker) promote(ctx context.Context, a forcePromotion) error {
	return normalizeError(w.cfg.Record.conns.At(a.redis).Do(ctx, "REPLICAOF", "NO", "ONE").Err())
}

// namedAndActing returns the master of the newest epoch if it acts as one, even if most Sentinels are missing.
func (p *planner) namedAndActing() *Member {
	named, _ := p.Seen.namedMaster()
	if m := p.Seen.memberAt(named); m.reportsMaster() {
		return m
	}
	return nil
}

// needsForce reports whether the request asks for more than an ordinary hand-over can do: the
// cluster has no master, or the requested one runs with data that the others must not copy.
func (p *planner) needsForce() bool {
	h := p.Handover
	if !h.force || h.From != "" || p.Seen.Err != nil {
		return false
	}

	master, record := p.namedAndActing(), newest.RecordOf(&p.Cluster)
	if master == nil || (master.ID == h.To && len(p.heldCopies(master).AtRisk) > 0) {
		return true
	}
	return p.Cluster.Backup && master.ID == h.To && master.stampErr == nil && record.Lacks(master.copy(), record.Noted)
}

// removedMasterAnswers reports whether Sentinel reaches a master that is not a member, as on a removed node.
func (p *planner) removedMasterAnswers() bool {
	report := p.Seen.newestReport()
	return report != nil && p.Seen.memberAt(report.Master) == nil && !strings.Contains(report.Flags, "s_down")
}

// forceAdvice ends the refusal of a hand-over. It is empty while a master acts.
func (p *planner) forceAdvice() string {
	if p.namedAndActing() != nil || p.removedMasterAnswers() {
		return ""
	}
	return "; if it waits for members that will not return, --to MEMBER --force gives up their data"
}

// decideForced accepts or refuses a forced choice, and then waits for its master. The choice is stored
// before anything acts on it, so it outlives this agent.
func (p *planner) decideForced() Decision {
	to, status := p.Handover.To, &p.Cluster.Status
	wasAccepted, missedRounds := p.Handover.forced, p.Handover.missedRounds+1
	p.Handover = nil // no member hands over

	master, m := p.namedAndActing(), p.member(to)
	switch {
	case wasAccepted && master != nil && master.ID == to:
		return Decision{Over: status.Master == to, forced: true} // the caller's answer shows the stored master
	case wasAccepted && master != nil:
		return Decision{Over: true, Err: wire.Errorf(wire.CodeConflict, "%s has become master meanwhile", master.ID)}
	case status.ForcedMaster == to, p.Seen.Err != nil:
		return Decision{forced: true}
	case m == nil:
		return Decision{Over: true, Err: p.noSuchMember(to)}
	case m.Redis.Running && !m.Answers() && missedRounds < maxMissedRounds:
		return Decision{missedRounds: missedRounds}
	case m.Redis.Absent || (m.Redis.Running && !m.Answers()):
		_, reason := p.health(m)
		return Decision{Over: true, Err: wire.InField("to", wire.Errorf(wire.CodeConflict, "member %q is missing itself: %s; choose a member that is back", to, reason))}
	}

	status.ForcedMaster, status.Stamp = to, newest.RecordOf(&p.Cluster).NextEra()
	status.PartialLoss = partialLoss(p.Now, wire.LossForced, to)
	p.storesForce = true
	return Decision{forced: true}
}

// enforce carries out a stored forced choice, and ends it once the cluster has a master. It reports
// whether the round must start no failover and no member besides.
func (p *planner) enforce() bool {
	status := &p.Cluster.Status
	switch m := p.member(status.ForcedMaster); {
	case status.ForcedMaster == "":
		return false
	case p.storesForce:
	case m == nil || p.namedAndActing() != nil:
		status.ForcedMaster = ""
		if m.reportsMaster() {
			p.giveUpRivals(m)
		}
	default:
		if m.Answers() && !m.reportsMaster() && !m.Info.Syncing {
			p.do(forcePromotion{member: m.ID, redis: m.redis()})
		}
		spec := p.Cluster.ClusterSpec
		spec.Replicas = p.coveringReplicas()
		if p.tlsDeferred() {
			spec.TLS = !spec.TLS
		}
		p.do(Apply{Spec: spec})
	}
	return true
}
