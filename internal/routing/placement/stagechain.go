package placement

import (
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// StagesOnCluster returns the mappings of an origin's stages on one cluster, ordered by their distance from
// the origin. It leaves out a stage that has lost its parent.
func StagesOnCluster(v *state.View, origin wire.SourceID, cluster wire.ClusterName) []*wire.Mapping {
	return walkStages(v, origin, func(m *wire.Mapping) bool { return m.Cluster == cluster })
}

// StagesOnTag is like [StagesOnCluster], for a node tag.
func StagesOnTag(v *state.View, origin wire.SourceID, tag wire.NodeTag) []*wire.Mapping {
	return walkStages(v, origin, func(m *wire.Mapping) bool { return m.NodeTag == tag })
}

func walkStages(v *state.View, origin wire.SourceID, include func(*wire.Mapping) bool) (chain []*wire.Mapping) {
	stages := v.StagesOf(origin)
	for parents := []wire.SourceID{origin}; len(parents) > 0; parents = parents[1:] {
		for _, m := range stages {
			if m.Stage.Parent == parents[0] && include(m) {
				chain = append(chain, m)
				parents = append(parents, m.Source)
			}
		}
	}
	return chain
}
