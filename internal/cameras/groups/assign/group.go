package assign

import (
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/locality"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/raftstore/state"
)

// Group is all that [Plan] knows of a group.
type Group struct {
	Clusters []Cluster // those that have answered
	// Silent has the nodes of the other clusters. Their consumers may have died with them.
	Silent map[wire.NodeName]bool
	// Draining has the nodes that are about to be switched off. Their consumers keep only local sources.
	Draining map[wire.NodeName]bool
}

// Cluster is a group's state on one cluster.
type Cluster struct {
	Name  wire.ClusterName
	Tag   wire.NodeTag
	State groupstore.GroupState
	// Homes has the node of each source's pixels, where that is known.
	Homes map[wire.SourceID]wire.NodeName
	// Left has the sources that are not mapped here. Their last frames count towards no share.
	Left map[wire.SourceID]bool
}

// Describe adds what the store knows to the states that the agent on self has read. states lacks
// the clusters that have not answered.
func Describe(v *state.View, self wire.NodeName, clusters []wire.ClusterName, states map[wire.ClusterName]groupstore.GroupState) Group {
	g := Group{Silent: map[wire.NodeName]bool{}, Draining: map[wire.NodeName]bool{}}
	for _, node := range v.Nodes() {
		if node.Draining {
			g.Draining[node.Name] = true
		}
	}

	for _, name := range clusters {
		row, exists := v.Cluster(name)
		s, answered := states[name]
		if !exists {
			continue
		}
		if !answered {
			if node := locality.MasterNode(v, name); node != self && v.CountMappingsTo(name) > 0 {
				g.Silent[node] = true
			}
			continue
		}

		c := Cluster{Name: name, Tag: row.NodeTag, State: s, Homes: locality.Homes(v, row, s), Left: map[wire.SourceID]bool{}}
		for _, source := range s.Sources {
			if _, mapped := c.Homes[source.Source]; !mapped {
				c.Left[source.Source] = true
			}
		}
		g.Clusters = append(g.Clusters, c)
	}

	return g
}
