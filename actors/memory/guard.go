package memory

// guardedFrom is the number of members from which deploy/kubernetes starts each with min-replicas-to-write.
const guardedFrom = 3

// guard adds min-replicas-to-write to the options of a member that started when its cluster was smaller.
// It waits until the master has a replica, because the master would refuse writes until then.
func (p *planner) guard(m *Member, options map[string]string) {
	spansNodes := p.MaySurge
	if !spansNodes || p.Cluster.Replicas < guardedFrom || p.Cluster.Settings[minReplicasName] != "" {
		return
	}

	master := p.masterMember()
	if master != nil && master.Info.Online > 0 && m.Info.Settings.Others[minReplicasName] == "0" {
		options[minReplicasName] = "1"
	}
}
