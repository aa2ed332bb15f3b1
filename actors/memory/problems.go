package memory

import (
	"fmt"
	"net"
	"slices"
	"strconv"

	"github.com/framedb/framedb/client/wire"
)

// problems returns why the cluster is not ready, one sentence per problem, worst first.
func (p *planner) problems() []string {
	all := p.heldCopyProblems()
	all = append(all, p.memberProblems()...)
	all = append(all, p.masterProblems()...)
	all = append(all, p.sentinelProblems()...)
	all = append(all, p.syncProblems()...)
	all = append(all, p.backupProblems()...)
	return append(all, p.tlsProblems()...)
}

// oneSentence returns the first problem and the number of others.
func oneSentence(problems []string) string {
	switch len(problems) {
	case 0:
		return ""
	case 1:
		return problems[0]
	default:
		return fmt.Sprintf("%s (and %d more)", problems[0], len(problems)-1)
	}
}

// memberProblems returns the problems of the members' Redis processes. Without a master, the members
// that wait come first, because their reason names the missing members and the way out. Only a damage
// precedes them, because it is the cause of that wait.
func (p *planner) memberProblems() []string {
	var damaged, waiting, all []string
	for ordinal := range p.Cluster.Replicas {
		m := p.Seen.ordinal(ordinal)
		switch {
		case m == nil:
			all = append(all, fmt.Sprintf("member %s was not started yet", p.Cluster.Name.Member(ordinal)))
		case !m.Redis.Running:
			problem := fmt.Sprintf("member %s does not run: %s", m.ID, orDefault(m.Redis.Reason, "no reason is known"))
			switch {
			case m.Redis.Damaged:
				damaged = append(damaged, problem)
			case p.Cluster.Backup && !m.Redis.Absent && p.masterMember() == nil:
				waiting = append(waiting, problem)
			default:
				all = append(all, problem)
			}
		case m.InfoErr != nil:
			all = append(all, fmt.Sprintf("member %s does not answer: %v", m.ID, m.InfoErr))
		case m.isLoading():
			all = append(all, fmt.Sprintf("member %s is loading its data", m.ID))
		case m.Info.Unsaved != "":
			all = append(all, fmt.Sprintf("member %s cannot write its backup to disk and may refuse writes (%s:err): free some space for its directory, or see its log", m.ID, m.Info.Unsaved))
		case m.Redis.Ending:
			all = append(all, orDefault(m.Redis.Reason, fmt.Sprintf("the pod of member %s is being deleted", m.ID)))
		case m.Redis.NeedsRestart:
			all = append(all, fmt.Sprintf("member %s needs a restart: %s", m.ID, orDefault(m.Redis.Reason, "no reason is known"))+p.surgeNote())
		}
	}
	return slices.Concat(damaged, waiting, all)
}

// masterProblems returns the problems with the Sentinels' choice of master.
func (p *planner) masterProblems() []string {
	name, ok := p.Seen.namedMaster()
	if !ok {
		return []string{"no Sentinel answers"}
	}
	m := p.Seen.memberAt(name)
	switch {
	case m == nil:
		return []string{fmt.Sprintf("Sentinel names %s as master, which is not a member", address(name))}
	case !p.agreed:
		return []string{"the Sentinels do not agree on who is master"}
	case m.Answers() && m.Info.Role != wire.RoleMaster:
		return []string{fmt.Sprintf("Sentinel names %s as master, which says that it is a %s", m.ID, m.Info.Role)}
	case p.shrinks() && p.isSurplus(m):
		return []string{fmt.Sprintf("master %s leaves as soon as another member is in sync", m.ID)}
	}
	return nil
}

// sentinelProblems covers Sentinels that are down or have not discovered all members. A
// Sentinel cannot promote an unknown replica.
func (p *planner) sentinelProblems() []string {
	var all []string
	for ordinal := range p.Cluster.Replicas {
		m := p.Seen.ordinal(ordinal)
		switch {
		case m == nil:
		case !m.Sentinel.Running:
			all = append(all, fmt.Sprintf("the Sentinel of %s does not run: %s", m.ID, orDefault(m.Sentinel.Reason, "no reason is known")))
		case m.Says.Err != nil:
			all = append(all, fmt.Sprintf("the Sentinel of %s on %s cannot be reached: %v", m.ID, address(m.sentinel()), normalizeError(m.Says.Err)))
		case p.masterMember() != nil && !p.sentinelKnowsAll(m):
			all = append(all, fmt.Sprintf("the Sentinel of %s does not know all members yet", m.ID))
		}
	}
	return all
}

// syncProblems covers reachable members that are not in sync, or that the master does not
// list as online yet. The master may refuse writes until it lists them.
func (p *planner) syncProblems() []string {
	var all []string
	syncing, synced, verb := 0, 0, "is"
	master := p.masterMember()
	for i := range p.Seen.Members {
		m := &p.Seen.Members[i]
		if health, _ := p.health(m); health == wire.HealthSyncing && !p.isSurplus(m) && !m.isLoading() {
			syncing++
		}
		if master != nil && m.inSync(master.redis()) {
			synced++
		}
	}
	if syncing > 1 {
		verb = "are"
	}
	if syncing > 0 {
		all = append(all, fmt.Sprintf("%d of %d members %s syncing", syncing, p.Cluster.Replicas, verb))
	}
	if master != nil && master.Info.Online < synced {
		all = append(all, fmt.Sprintf("master %s does not count all its replicas yet", master.ID))
	}
	return all
}

func address(e wire.Endpoint) string { return net.JoinHostPort(e.Host, strconv.Itoa(e.Port)) }
