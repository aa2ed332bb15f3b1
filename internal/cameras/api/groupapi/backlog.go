package groupapi

import (
	"maps"
	"slices"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/raftstore/state"
)

const (
	// behindMS is how long a frame may wait before its group is shown as behind.
	behindMS = 2000
	// maxBacklogSources bounds the sources that one request names.
	maxBacklogSources = 100
)

// groupBacklog is a named group with its sums over all clusters.
type groupBacklog struct {
	Record    wire.GroupRecord `json:"record"`
	Consumers int              `json:"consumers"`
	Waiting   int64            `json:"waiting"`
	EndsIn    int64            `json:"ends_in_ms,omitempty"`
}

// sourceBacklog is the state of one group for one source on one cluster.
type sourceBacklog struct {
	State    wire.GroupSource    `json:"state"`
	Group    wire.GroupName      `json:"group"`
	Cluster  wire.ClusterName    `json:"cluster"`
	Consumer *wire.GroupConsumer `json:"consumer,omitempty"`
	EndsIn   int64               `json:"ends_in_ms,omitempty"`
	Forward  bool                `json:"forward"`
	Behind   bool                `json:"behind"`
}

// GroupBacklogs sums up each named group. A group may lack either its record or its state.
func (s *Service) GroupBacklogs(c *gin.Context) (web.Reply, error) {
	v := s.cfg.Store.View()
	list := s.listGroups(c.Request.Context(), v, v.Clusters(), nil)

	parts := map[wire.GroupName][]wire.Group{}
	for _, r := range list.Records {
		parts[r.Name] = nil
	}
	for _, g := range list.Groups {
		if !g.Name.Anonymous() {
			parts[g.Name] = append(parts[g.Name], g)
		}
	}

	all := []groupBacklog{}
	for _, name := range slices.Sorted(maps.Keys(parts)) {
		all = append(all, sumUp(v, name, parts[name]))
	}
	return web.OK(all)
}

func sumUp(v *state.View, name wire.GroupName, parts []wire.Group) (sum groupBacklog) {
	consumers, sources := map[string]bool{}, map[string]bool{}
	for _, g := range parts {
		sum.EndsIn = max(sum.EndsIn, g.EndsIn)
		for _, c := range g.Consumers {
			consumers[c.ID] = true
		}
		for _, source := range g.Sources {
			sum.Waiting += source.Waiting
			sources[string(source.Source)] = true
		}
	}
	sum.Consumers = len(consumers)

	if g, recorded := v.Group(name); recorded {
		sum.Record = g.Record()
		return sum
	}

	sum.Record.Name, sum.Record.KeepLast, sum.Record.Spread = name, parts[0].KeepLast, parts[0].Spread
	sum.Record.Sources = append([]string{}, slices.Sorted(maps.Keys(sources))...)
	return sum
}

// SourcesBehind names, by cluster, the sources on which a group is behind.
func (s *Service) SourcesBehind(c *gin.Context) (web.Reply, error) {
	v := s.cfg.Store.View()

	behind := map[wire.ClusterName][]wire.SourceID{}
	for _, row := range sourceBacklogs(v, s.listGroups(c.Request.Context(), v, v.Clusters(), nil)) {
		if row.Behind {
			behind[row.Cluster] = append(behind[row.Cluster], row.State.Source)
		}
	}

	for cluster, sources := range behind {
		slices.Sort(sources)
		behind[cluster] = slices.Compact(sources)
	}
	return web.OK(behind)
}

// SourceBacklogs returns the groups of some sources and of the others in their chains of stages.
// It asks only the clusters of those sources.
func (s *Service) SourceBacklogs(c *gin.Context) (web.Reply, error) {
	q, err := web.QueryOf(c)
	if err != nil {
		return web.Reply{}, err
	}
	if n := len(q["source"]); n == 0 || n > maxBacklogSources {
		return web.Reply{}, wire.InField("source", wire.Errorf(wire.CodeInvalidArgument, "name 1 to %d sources, not %d", maxBacklogSources, n))
	}

	v := s.cfg.Store.View()
	wanted := map[wire.ClusterName][]wire.SourceID{}
	for _, name := range q["source"] {
		source := wire.SourceID(name)
		if err := source.Validate(); err != nil {
			return web.Reply{}, wire.InField("source", err)
		}

		for _, m := range chainOf(v, source) {
			wanted[m.Cluster] = append(wanted[m.Cluster], m.Source)
		}
	}

	clusters := slices.DeleteFunc(slices.Clone(v.Clusters()), func(c *wire.Cluster) bool { return wanted[c.Name] == nil })
	return web.OK(sourceBacklogs(v, s.listGroups(c.Request.Context(), v, clusters, wanted)))
}

// chainOf returns the mappings of a source's origin, and of all stages behind that.
func chainOf(v *state.View, source wire.SourceID) []*wire.Mapping {
	origin := source
	if mappings := v.MappingsOf(source); len(mappings) > 0 && mappings[0].Stage != nil {
		origin = mappings[0].Stage.Origin
	}
	return slices.Concat(v.MappingsOf(origin), v.StagesOf(origin))
}

func sourceBacklogs(v *state.View, list wire.GroupList) []sourceBacklog {
	rows := []sourceBacklog{}
	for _, g := range list.Groups {
		record, recorded := v.Group(g.Name)

		for _, source := range g.Sources {
			row := sourceBacklog{State: source, Group: g.Name, Cluster: g.Cluster, EndsIn: g.EndsIn, Forward: recorded && record.Forward}
			if i := slices.IndexFunc(g.Consumers, func(c wire.GroupConsumer) bool { return g.Spread || c.ID == source.Consumer }); i >= 0 {
				row.Consumer = &g.Consumers[i]
			}

			// A group with keep_last 1 asks for drops. Any other is behind when it drops frames.
			drops := g.KeepLast > 1 && source.LastMinute != nil && source.LastMinute.Dropped > 0
			row.Behind = source.Waiting > 0 && (row.Consumer == nil || source.LagMS > behindMS || drops)
			rows = append(rows, row)
		}
	}
	return rows
}
