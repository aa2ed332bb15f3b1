package state

import (
	"slices"

	"github.com/framedb/framedb/client/wire"
)

// ClustersInUse returns the clusters of a tag that have sources. If there are none, it
// returns the ready and degraded clusters. A tag's only cluster is always returned. The
// tag has a socket only if the result is a single cluster.
func (v *View) ClustersInUse(tag wire.NodeTag) []wire.ClusterName {
	all := v.ClustersOnTag(tag)
	if len(all) == 1 {
		return []wire.ClusterName{all[0].Name} // return early, so that the view does not watch the mappings
	}
	var usable, used []wire.ClusterName
	for _, c := range all {
		if v.CountMappingsTo(c.Name) > 0 {
			used = append(used, c.Name)
		}
		if c.Status.Phase == wire.PhaseReady || c.Status.Phase == wire.PhaseDegraded {
			usable = append(usable, c.Name)
		}
	}
	if len(used) == 0 {
		return usable
	}
	return used
}

// SharedTags returns the tags on which several clusters are in use, sorted.
func (v *View) SharedTags() []wire.NodeTag {
	var tags []wire.NodeTag
	for _, c := range v.Clusters() {
		tags = append(tags, c.NodeTag)
	}
	slices.Sort(tags)
	return slices.DeleteFunc(slices.Compact(tags), func(tag wire.NodeTag) bool { return len(v.ClustersInUse(tag)) < 2 })
}
