package memory

import (
	"cmp"
	"fmt"
	"reflect"
	"strconv"

	"github.com/framedb/framedb/actors/memory/fullcopy"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/replicawait"
)

const (
	// copyDelayName is the setting that holds full copies back, and heldDelay is 63 years, in seconds.
	copyDelayName = "repl-diskless-sync-delay"
	heldDelay     = "2000000000"

	// heirPriority is the replica-priority of the member that a fail-back promotes. Sentinel prefers the lowest.
	// The unusual value records that an agent has set it, so any agent restores the default.
	heirPriority = 7
)

// history returns the member as package fullcopy sees it. The member must answer.
func (m *Member) history() *fullcopy.Member {
	info := &m.Info
	h := &fullcopy.Member{
		Addr: m.redis(), Follows: info.Follows, End: fullcopy.Position{ID: info.Origin.ReplID, Offset: info.Offset},
		Sent: info.sentToReplicas, Note: info.note,
	}
	if info.firstOwnOffset > 0 {
		h.Fork = fullcopy.Position{ID: info.Origin.FormerReplID, Offset: info.firstOwnOffset - 1}
	}
	if info.Role == wire.RoleReplica && info.Offset == neverSynced {
		h.End.Offset = 0
	}
	return h
}

func (m *Member) holdsCopies() bool { return m.Info.Settings.Others[copyDelayName] == heldDelay }

// histories returns those of the members that answer.
func (o *Observation) histories() []*fullcopy.Member {
	var all []*fullcopy.Member
	for i := range o.Members {
		if m := &o.Members[i]; m.Answers() {
			all = append(all, m.history())
		}
	}
	return all
}

// copyPlan is the result of planCopies.
type copyPlan struct {
	notes    []setNote
	settings []ConfigSet
	// heir must replace master. Both are nil if no fail-back is due.
	master, heir *Member
	// isUrgent says that a replica waits for a copy.
	isUrgent bool
}

// planCopies is the pure part of a CopyGuard's pass. It needs only the members' Info.
func planCopies(o *Observation, joined int) copyPlan {
	var plan copyPlan
	histories := o.histories()
	released := map[wire.Endpoint]bool{}
	for i := range o.Members {
		m := &o.Members[i]
		if !m.reportsMaster() {
			continue
		}

		decision := fullcopy.Decide(m.history(), histories, joined)
		released[m.redis()] = decision.Release
		if decision.Heir != nil && m.Info.awaitedCopies > 0 {
			plan.master, plan.heir = m, o.memberAt(decision.Heir.Addr)
		}
	}

	lineage := fullcopy.LineageOf(histories)
	for i := range o.Members {
		m := &o.Members[i]
		if !m.Answers() {
			continue
		}

		if note := m.history().NextNote(lineage); !reflect.DeepEqual(note, m.Info.note) {
			plan.notes = append(plan.notes, setNote{member: m.ID, redis: m.redis(), note: note})
		}

		// A replica that is in sync would hand out its master's data.
		mayCopy := released[m.redis()] || (m.hasData() && released[m.Info.Follows])
		if options := copyOptions(m, mayCopy, plan.heir); len(options) > 0 {
			plan.settings = append(plan.settings, ConfigSet{Member: m.ID, Redis: m.redis(), Options: options})
		}
		plan.isUrgent = plan.isUrgent || m.Info.awaitedCopies > 0
	}
	return plan
}

// copyOptions returns the settings that a member has to change. heir may be nil.
func copyOptions(m *Member, mayCopy bool, heir *Member) map[string]string {
	options := map[string]string{}
	switch releases := mayCopy && m.Info.awaitedCopies > 0; {
	case releases && m.holdsCopies():
		options[copyDelayName] = "0"
	case !releases && !m.holdsCopies():
		options[copyDelayName] = heldDelay
	}

	isPreferred := m.Info.Settings.Priority == heirPriority
	switch {
	case m == heir && !isPreferred:
		options[priorityName] = strconv.Itoa(heirPriority)
	case m != heir && isPreferred && (heir != nil || m.hasData()):
		options[priorityName] = strconv.Itoa(defaultPriority)
	}
	return options
}

// liftHold changes a member's options so that a cluster that has shrunk holds no full copies.
func (p *planner) liftHold(m *Member, options map[string]string) {
	if m.holdsCopies() && replicawait.JoinedMembers(p.Stored) < fullcopy.HeldFrom {
		options[copyDelayName] = "0"
	}
}

// heldCopies returns the decision that keeps a master from sending the copies that replicas wait for, or zero.
func (p *planner) heldCopies(master *Member) fullcopy.Decision {
	if master == nil || master.Info.awaitedCopies == 0 || !master.holdsCopies() {
		return fullcopy.Decision{}
	}
	return fullcopy.Decide(master.history(), p.Seen.histories(), replicawait.JoinedMembers(p.Stored))
}

// giveUpRivals lets a forced master overwrite the members that may have writes which it lacks.
func (p *planner) giveUpRivals(master *Member) {
	for _, rival := range p.heldCopies(master).AtRisk {
		p.do(setNote{member: p.Seen.memberAt(rival.Addr).ID, redis: rival.Addr, note: rival.GivenUp()})
	}
}

// heldCopyProblems says why the master sends no full copy to a member with other data.
func (p *planner) heldCopyProblems() []string {
	master := p.masterMember()
	decision := p.heldCopies(master)
	if len(decision.AtRisk) == 0 {
		return nil
	}

	cause := fmt.Sprintf("master %s sends no full copy, because it may lack acknowledged writes of %s",
		master.ID, p.Seen.memberAt(cmp.Or(decision.Heir, decision.AtRisk[0]).Addr).ID)
	if decision.Heir != nil {
		return []string{cause + ", which is about to replace it"}
	}
	return []string{fmt.Sprintf("%s: bring back the missing members, or give up those writes with `framedb cluster failover %s --to %s --force`",
		cause, p.Cluster.Name, master.ID)}
}
