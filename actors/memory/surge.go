package memory

// surge plans with two members while the only member of a cluster needs a restart.
// The usual steps then restart it without losing frames: member 1 copies the data and
// becomes master, member 0 restarts, and the cluster shrinks back to member 0.
func (p *planner) surge() {
	if m := p.Seen.ordinal(0); p.MaySurge && p.Cluster.Replicas == 1 && m != nil && m.Redis.NeedsRestart {
		p.Cluster.Replicas, p.surging = 2, true
	}
}

// surgeAbandoned reports whether the master stopped before the temporary member could
// start. The temporary member must then be removed. Otherwise it would take the resources
// that the master's new pod needs, and wait for that master forever.
func (p *planner) surgeAbandoned() bool {
	first, second := p.Seen.ordinal(0), p.Seen.ordinal(1)
	return p.MaySurge && p.Cluster.Replicas == 1 && p.coveringReplicas() == 2 &&
		first != nil && !first.Redis.Running && first.ID == p.Cluster.Status.Master &&
		!second.Redis.Running && !second.Sentinel.Running
}

// surgeNote returns a note about the temporary member, to append to the reason why a
// member needs a restart.
func (p *planner) surgeNote() string {
	if !p.surging {
		return ""
	}
	const note = "; a temporary second member holds its frames meanwhile"
	if m := p.Seen.ordinal(1); m != nil && !m.Redis.Running {
		return note + ", but does not run yet: " + m.Redis.Reason
	}
	return note
}
