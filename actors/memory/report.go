package memory

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/framedb/framedb/client/wire"
)

// Report is the status that a round stores. It carries the owner and epoch under which the
// round ran.
type Report struct {
	Status    wire.ClusterStatus
	Instances []wire.Instance
}

// Differs reports whether the report differs from the stored state.
func (r *Report) Differs(in *Input) bool {
	stored := slices.Clone(in.Stored)
	for i := range stored {
		stored[i].ModifyIndex = 0
	}
	return r.Status != in.Cluster.Status ||
		!slices.EqualFunc(r.Instances, stored, func(a, b wire.Instance) bool { return reflect.DeepEqual(a, b) })
}

// Blame records a failed action. An error from Apply replaces the observed reason, because
// the observed problem usually results from that error.
func (r *Report) Blame(a Action, err error) {
	switch _, deploying := a.(Apply); {
	case deploying:
		r.Status.Reason = wire.AsError(err).Message
	case r.Status.Reason == "":
		r.Status.Reason = fmt.Sprintf("could not %s: %v", a, err)
	}
	if r.Status.Phase == wire.PhaseReady {
		r.Status.Phase = wire.PhaseDegraded
	}
}

func (p *planner) report() Report {
	if p.Seen.Err != nil {
		return p.unobservedStatus(fmt.Sprintf("the members could not be seen: %v", p.Seen.Err))
	}
	s := p.Cluster.Status
	s.Reason = oneSentence(p.problems())
	s.Phase = phase(s.Phase, s.Reason == "")
	s.ReadyMembers = 0
	instances := make([]wire.Instance, 0, len(p.Seen.Members))
	for i := range p.Seen.Members {
		row := p.instance(&p.Seen.Members[i])
		if row.Health == wire.HealthHealthy {
			s.ReadyMembers++
		}
		instances = append(instances, row)
	}
	for i := range instances {
		instances[i].JoinedMembers = p.joinedMembers(s.ReadyMembers)
	}
	if name, ok := p.Seen.namedMaster(); ok {
		if m := p.Seen.memberAt(name); m != nil {
			s.Master = m.ID
		}
	}
	if p.specInEffect() {
		s.ObservedGeneration = p.Cluster.Generation
	}
	return Report{Status: s, Instances: instances}
}

// joinedMembers returns wire.Instance.JoinedMembers: the most members that have been healthy together,
// within the size of the cluster.
func (p *planner) joinedMembers(healthy int) int {
	before := 1
	switch {
	case len(p.Stored) > 0 && p.Stored[0].JoinedMembers > 0:
		before = p.Stored[0].JoinedMembers
	case p.Cluster.Status.Phase != wire.PhaseCreating:
		before = p.Cluster.Replicas // the number was never stored, or has gone with the rows
	}
	return min(max(before, healthy), p.Cluster.Replicas)
}

// unobservedStatus returns the stored state with a new reason and phase.
func (p *planner) unobservedStatus(reason string) Report {
	s := p.Cluster.Status
	s.Reason = reason
	s.Phase = phase(s.Phase, false)
	return Report{Status: s, Instances: withoutIndex(p.Stored)}
}

// Crashed returns the report for a cluster whose actor crashed. It changes only the reason
// and the phase of the stored state.
func Crashed(row wire.Cluster, stored []wire.Instance, reason string) Report {
	p := planner{Input: Input{Cluster: row, Stored: stored}}
	return p.unobservedStatus(reason)
}

// phase returns the phase after old. A cluster stays in PhaseCreating until it is healthy
// for the first time.
func phase(old wire.Phase, healthy bool) wire.Phase {
	switch {
	case healthy:
		return wire.PhaseReady
	case old == wire.PhaseCreating, old == wire.PhaseRemoving:
		return old
	default:
		return wire.PhaseDegraded
	}
}

// specInEffect reports whether the newest spec is in effect: the driver has applied it, no
// member is leaving and no setting differs.
func (p *planner) specInEffect() bool {
	if p.Past.Applied != p.Cluster.Generation || p.shrinks() || p.Cluster.Status.TLS != p.wantedTLS() {
		return false
	}
	return !slices.ContainsFunc(p.actions, func(a Action) bool {
		switch a.(type) {
		case ConfigSet, SentinelSet:
			return true
		}
		return false
	})
}

func withoutIndex(rows []wire.Instance) []wire.Instance {
	rows = slices.Clone(rows)
	for i := range rows {
		rows[i].ModifyIndex = 0
	}
	return rows
}

// instance returns the row to store for a member.
func (p *planner) instance(m *Member) wire.Instance {
	row := wire.Instance{
		ID: m.ID, Kind: wire.KindMemory, Cluster: p.Cluster.Name, NodeTag: p.Cluster.NodeTag, Node: p.nodeOf(m),
		Role: wire.RoleUnknown, Host: m.Redis.Host, Port: m.Redis.Port,
		SentinelPort: m.Sentinel.Port, Socket: m.Redis.Socket, TLS: p.Cluster.Status.TLS,
	}
	if m.Answers() {
		row.Role = m.Info.Role
	}
	row.Health, row.Reason = p.health(m)
	return row
}

// health returns the health of a member's Redis, with a reason unless it is healthy.
func (p *planner) health(m *Member) (wire.Health, string) {
	master, named := p.Seen.namedMaster()
	switch {
	case !m.Redis.Running:
		return wire.HealthStopped, orDefault(m.Redis.Reason, "it does not run")
	case m.InfoErr != nil:
		return wire.HealthUnreachable, m.InfoErr.Error()
	case m.isLoading():
		return wire.HealthSyncing, "it is loading its data"
	case m.Info.Role == wire.RoleMaster && (!named || m.redis() == master):
		return wire.HealthHealthy, ""
	case m.Info.Role == wire.RoleMaster:
		return wire.HealthSyncing, "it says that it is master, Sentinel names another"
	case named && m.Info.Follows != master:
		return wire.HealthSyncing, fmt.Sprintf("it follows %s, not the master", address(m.Info.Follows))
	case m.Info.Syncing:
		return wire.HealthSyncing, "it copies from the master"
	case !m.Info.LinkUp:
		return wire.HealthSyncing, "it has no link to the master"
	}
	return wire.HealthHealthy, ""
}

func orDefault(reason, fallback string) string {
	if reason == "" {
		return fallback
	}
	return reason
}
