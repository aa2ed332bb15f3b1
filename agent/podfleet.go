package agent

import (
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/fleet/placement"
)

// podFleet implements kubernetes.Fleet. The drivers are built before the store, and call it only after that has opened.
type podFleet struct{ agent *agent }

func (f podFleet) NodesOf(tag wire.NodeTag) (names []wire.NodeName) {
	for _, n := range f.agent.store.View().NodesWithTag(tag) {
		if !n.Deleted {
			names = append(names, n.Name)
		}
	}
	return names
}

func (f podFleet) IsSingle(name wire.ClusterName) bool {
	c, found := f.agent.store.View().Cluster(name)
	return found && c.Replicas == 1
}

func (f podFleet) MustLeave(name wire.ClusterName, node wire.NodeName) bool {
	view := f.agent.store.View()
	c, found := view.Cluster(name)
	return found && placement.PodMustLeave(view, c, node)
}
