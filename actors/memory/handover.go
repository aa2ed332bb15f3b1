package memory

import (
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// Handover is a request that another member becomes master.
type Handover struct {
	// To is the member to promote. If it is empty, any member that is in sync may be chosen.
	To wire.FrameDBID
	// From is the member that was master when the request was accepted. It is empty until
	// then.
	From wire.FrameDBID

	// force allows a loss, and forced says that the request was accepted with one.
	force, forced bool
	// missedRounds counts the rounds of a forced request in which To did not answer.
	missedRounds int
}

// Decision is the state of a Handover after one round.
type Decision struct {
	// From is the value for Handover.From, set once the request is accepted.
	From wire.FrameDBID
	// Over is true when the request is fulfilled, or refused with Err.
	Over bool
	Err  error

	forced       bool // the value for Handover.forced
	missedRounds int  // the value for Handover.missedRounds
}

// decide evaluates the hand-over request before planning. It clears a finished request, so
// that the request no longer keeps any member from becoming master.
func (p *planner) decide() Decision {
	if p.Handover == nil {
		return Decision{}
	}
	if p.Handover.forced || p.needsForce() {
		return p.decideForced()
	}

	d := Decision{From: p.Handover.From}
	switch master := p.masterMember(); {
	case d.From == "":
		if d.Err = p.refusal(p.Handover.To); d.Err == nil {
			d.From = master.ID
		}
		d.Over = d.Err != nil || master.ID == p.Handover.To
	case master != nil:
		old, _ := p.replaced()
		d.Over = old == nil && (master.ID == p.Handover.To || p.Handover.To == "" && master.ID != d.From)
	}
	if d.Over {
		p.Handover = nil
	}
	return d
}

// refusal returns why a hand-over cannot begin, with the remedy, or nil.
func (p *planner) refusal(to wire.FrameDBID) error {
	name := p.Cluster.Name
	if p.Seen.Err != nil {
		return wire.Errorf(wire.CodeUnavailable, "cannot observe the members of cluster %q: %v", name, p.Seen.Err)
	}
	if p.Cluster.Replicas == 1 {
		return wire.Errorf(wire.CodeConflict, "cluster %q has one member, so no other can become master: add one with framedb cluster scale %s --replicas 2", name, name)
	}
	nextMaster := p.member(to)
	if to != "" && (nextMaster == nil || p.isSurplus(nextMaster)) {
		return p.noSuchMember(to)
	}
	master := p.masterMember()
	if master == nil {
		return wire.Errorf(wire.CodeUnavailable, "cluster %q has no master that all its Sentinels agree on: try again when framedb cluster info %s says that it is ready%s",
			name, name, p.forceAdvice())
	}
	if nextMaster == master {
		return nil
	}
	if nextMaster != nil && !nextMaster.inSync(p.master) {
		_, reason := p.health(nextMaster)
		return wire.InField("to", wire.Errorf(wire.CodeConflict, "member %q is not in sync with the master: %s; try again when framedb cluster info %s says that it is healthy", to, reason, name))
	}
	if to == "" && len(p.successors()) == 0 {
		return wire.Errorf(wire.CodeConflict, "no replica of cluster %q is in sync with the master: try again when framedb cluster info %s says that one is healthy", name, name)
	}
	return nil
}

func (p *planner) noSuchMember(to wire.FrameDBID) error {
	known := strings.Join(p.memberIDs(), ", ")
	return wire.InField("to", wire.Errorf(wire.CodeInvalidArgument, "cluster %q has no member %q: give one of %s", p.Cluster.Name, to, known))
}

func (p *planner) member(id wire.FrameDBID) *Member {
	for i := range p.Seen.Members {
		if m := &p.Seen.Members[i]; m.ID == id {
			return m
		}
	}
	return nil
}

func (p *planner) memberIDs() []string {
	ids := make([]string, p.Cluster.Replicas)
	for ordinal := range ids {
		ids[ordinal] = string(p.Cluster.Name.Member(ordinal))
	}
	return ids
}

// isExcluded reports whether a member must not become master now, because it is leaving or a
// hand-over excludes it.
func (p *planner) isExcluded(m *Member) bool {
	switch {
	case p.isSurplus(m) || m.Redis.Ending:
		return true
	case p.Handover == nil || m.redis() == p.master:
		return false
	case p.Handover.To != "":
		return m.ID != p.Handover.To
	}
	return !m.inSync(p.master)
}

// successors are the members that may become master by a hand-over.
func (p *planner) successors() []wire.Endpoint {
	var all []wire.Endpoint
	for i := range p.Seen.Members {
		if m := &p.Seen.Members[i]; m.inSync(p.master) && !p.isExcluded(m) {
			all = append(all, m.redis())
		}
	}
	return all
}

// Reign is a master and the config-epoch in which Sentinel named it.
type Reign struct {
	Master wire.Endpoint
	Epoch  uint64
}

// replaced returns a former master that still accepts writes, and the successor that a
// Sentinel named in a newer epoch. Sentinel itself demotes the former master only after 8
// s. A demoted member loses any data that its new master lacks, so replaced returns nil
// unless both members report the master role. Every running Sentinel must also have
// answered, because an unreachable one could know a newer epoch, unless the former master has
// nothing to lose.
func (p *planner) replaced() (old, successor *Member) {
	if old, successor = p.Seen.losslessHandover(); old != nil {
		return old, successor
	}

	newest := p.Seen.newestReport()
	if newest == nil || newest.Epoch <= p.Past.Reign.Epoch || newest.Master == p.Past.Reign.Master || p.Seen.anySentinelUnreachable() {
		return nil, nil
	}
	old, successor = p.Seen.memberAt(p.Past.Reign.Master), p.Seen.memberAt(newest.Master)
	if !old.reportsMaster() || !successor.reportsMaster() {
		return nil, nil
	}
	return old, successor
}

// losslessHandover returns a master whose whole history the named master has, and the named master.
// Their offsets prove that, so it needs neither an earlier round nor all Sentinels.
//
// The old master must follow before its pause ends. It would then publish the Sentinels' waiting
// hello messages, get ahead of its successor, and have to copy all data.
func (o *Observation) losslessHandover() (old, successor *Member) {
	named, _ := o.namedMaster()
	successor = o.memberAt(named)
	if !successor.reportsMaster() {
		return nil, nil
	}

	for i := range o.Members {
		m := &o.Members[i]
		isPredecessor := m.reportsMaster() && m.Info.Origin.ReplID == successor.Info.Origin.FormerReplID
		if isPredecessor && m.Info.Offset < successor.Info.firstOwnOffset {
			return m, successor
		}
	}
	return nil, nil
}

// reign returns the Reign to remember after this round.
func (p *planner) reign() Reign {
	if old, _ := p.replaced(); old != nil {
		return p.Past.Reign
	}
	newest := p.Seen.newestReport()
	if newest == nil || !p.Seen.memberAt(newest.Master).reportsMaster() {
		return p.Past.Reign
	}
	return Reign{newest.Master, newest.Epoch}
}

// demote makes a replaced master follow its successor.
func (p *planner) demote() {
	if old, successor := p.replaced(); old != nil {
		p.do(Follow{Member: old.ID, Redis: old.redis(), Master: successor.redis()})
	}
}
