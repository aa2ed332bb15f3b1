package runs

import (
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/raftstore/state"
)

// subscribeTime is how long the consumers of a group may need to join a source that a stage has just got.
const subscribeTime = 2 * time.Second

// stagesOn returns the stages behind a source on one cluster, each after its parent.
func stagesOn(v *state.View, origin wire.SourceID, cluster wire.ClusterName) (stages []groupstore.RunStage) {
	all := v.StagesOf(origin)
	for parents := []wire.SourceID{origin}; len(parents) > 0; parents = parents[1:] {
		for _, m := range all {
			if m.Cluster == cluster && m.Stage.Parent == parents[0] {
				stages, parents = append(stages, groupstore.RunStage{Source: m.Source, Parent: m.Stage.Parent, Stage: m.Stage.Group}), append(parents, m.Source)
			}
		}
	}
	return stages
}

// skipsOf returns where a stage behind an origin skips the origin or another stage's source. It leaves
// out the sources behind the stage itself, whose frames it has had.
func skipsOf(v *state.View, origin wire.SourceID) (skips []groupstore.RunSkip) {
	stages := v.StagesOf(origin)
	sources, parents := []wire.SourceID{origin}, map[wire.SourceID]wire.SourceID{}
	for _, m := range stages {
		sources = append(sources, m.Source)
		parents[m.Source] = m.Stage.Parent
	}

	for _, m := range stages {
		g, recorded := v.Group(m.Stage.Group)
		for _, source := range sources {
			if recorded && g.Skipped[source] != "" && !descends(source, m.Source, parents) {
				skips = append(skips, groupstore.RunSkip{Stage: g.Name, Source: source, Reason: g.Skipped[source]})
			}
		}
	}
	return skips
}

// descends reports whether a source is the ancestor, or lies behind it.
func descends(source, ancestor wire.SourceID, parents map[wire.SourceID]wire.SourceID) bool {
	for range len(parents) {
		if source == ancestor {
			return true
		}
		source = parents[source]
	}
	return false
}

// chain is a source and the stages behind it on one cluster, before a run begins.
type chain struct {
	origin wire.SourceID
	stages []groupstore.RunStage
	report groupstore.RunReport
}

// groups returns the groups of each of the chain's sources.
func (c *chain) groups() map[wire.SourceID]map[wire.GroupName]groupstore.RunGroup {
	all := map[wire.SourceID]map[wire.GroupName]groupstore.RunGroup{c.origin: c.report.Groups}
	for _, stage := range c.stages {
		all[stage.Source] = c.report.Stages[stage.Source]
	}
	return all
}

// await returns by source where the run awaits the given groups, which is where they have a consumer,
// and the stages before those sources.
func (c *chain) await(wanted []wire.GroupName) map[wire.SourceID][]wire.GroupName {
	await := map[wire.SourceID][]wire.GroupName{}
	for source, groups := range c.groups() {
		await[source] = slices.DeleteFunc(slices.Clone(wanted), func(g wire.GroupName) bool { return !groups[g].Consumed })
	}
	for _, stage := range slices.Backward(c.stages) {
		if len(await[stage.Source]) > 0 && !slices.Contains(await[stage.Parent], stage.Stage) {
			await[stage.Parent] = append(await[stage.Parent], stage.Stage)
		}
	}
	return await
}

// expected returns the recorded groups that will read a stage's source, but have no consumer there yet:
// the permanent ones, and all others while the stage is new.
func (c *chain) expected(v *state.View) (names []wire.GroupName) {
	isNew := time.Duration(c.report.ChainAge)*time.Millisecond < subscribeTime
	for _, stage := range c.stages {
		mappings := v.GroupedMappings(stage.Source)
		for _, g := range v.Groups() {
			if (g.Permanent || isNew) && len(g.Copies(mappings)) > 0 {
				names = append(names, g.Name)
			}
		}
	}
	return names
}

// chooseGroups returns the groups that a run waits for, and those of them that lack a consumer.
func chooseGroups(v *state.View, chains []chain, named []wire.GroupName) (awaited, missing []wire.GroupName) {
	consumed := map[wire.GroupName]bool{}
	awaited = slices.Clone(named)
	for _, c := range chains {
		for _, groups := range c.groups() {
			for name, g := range groups {
				consumed[name] = consumed[name] || g.Consumed
				if len(named) == 0 && !name.Anonymous() && (g.Consumed || g.Permanent || g.Interrupted) {
					awaited = append(awaited, name)
				}
			}
		}
		if len(named) == 0 {
			awaited = append(awaited, c.expected(v)...)
		}
	}
	for i, name := range awaited {
		if transient := "~" + name; !consumed[name] && consumed[transient] {
			awaited[i] = transient
		} else if !consumed[name] {
			missing = append(missing, name)
		}
	}
	for _, c := range chains {
		groups := c.groups()
		for source, names := range c.await(awaited) {
			awaited = append(awaited, names...)
			missing = append(missing, slices.DeleteFunc(names, func(g wire.GroupName) bool { return groups[source][g].Consumed })...)
		}
	}
	slices.Sort(awaited)
	slices.Sort(missing)
	return slices.Compact(awaited), slices.Compact(missing)
}

// unreadStages returns the awaited stages whose frames no consumer reads and no recording keeps.
func unreadStages(v *state.View, chains []chain, awaited []wire.GroupName) []wire.GroupName {
	isRead := map[wire.GroupName]bool{}
	for _, c := range chains {
		for _, stage := range c.stages {
			_, read := v.RecordedStage(stage.Stage)
			for _, g := range c.report.Stages[stage.Source] {
				read = read || g.Consumed
			}
			isRead[stage.Stage] = isRead[stage.Stage] || read
		}
	}

	return slices.DeleteFunc(slices.Clone(awaited), func(g wire.GroupName) bool {
		read, isStage := isRead[g]
		return read || !isStage
	})
}
