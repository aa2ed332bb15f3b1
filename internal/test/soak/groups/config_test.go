package groups

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/test/testkit"
)

// configChanges are the steps of an operator.
var configChanges = []step{
	{4, configStep((*scenario).addMapping)},
	{3, configStep((*scenario).move)},
	{2, configStep((*scenario).removeMapping)},
	{1, configStep((*scenario).declareGroup)},
	{1, configStep((*scenario).updateGroup)},
	{1, configStep((*scenario).removeGroup)},
}

// configStep returns a step that needs a leader. Afterwards all agents know of the change.
func configStep(change func(*scenario) bool) func(*scenario) bool {
	return func(s *scenario) bool {
		if !s.hasLeader() || !change(s) {
			return false
		}
		s.catchUp()
		return true
	}
}

func (s *scenario) hasLeader() bool { return 2*len(s.running()) > len(s.nodes) }

// remapped records that a source's mappings change.
func (s *scenario) remapped(src *source) {
	for _, sub := range s.subscriptions() {
		sub.remapped = sub.remapped || sub.source == src
	}
}

func (s *scenario) addMapping() bool {
	name := pick(s, replicated, single, remote)
	src, ok := pickIf(s, s.sources, func(src *source) bool { return src.on[clusterSpecs[name].NodeTag] == "" })
	if !ok {
		return false
	}
	s.mapTo(src, name)
	if s.oneIn(2) { // the camera starts at once
		s.writeDirectly(src, src.clusters())
	}
	return true
}

func (s *scenario) mapTo(src *source, name wire.ClusterName) {
	s.t.Helper()
	s.logf("map %s to %s", src.id, name)
	tag := clusterSpecs[name].NodeTag
	s.forget(src, name)
	metadata := json.RawMessage(`{"groups": true, "ref_count": 1}`)
	if src.local {
		metadata, src.local = json.RawMessage(`{"groups": true, "ref_count": 1, "local_source": true}`), false
	}
	_, err := pick(s, s.running()...).api.CreateMapping(s.t.Context(), src.id, wire.CreateMapping{NodeTag: tag, Cluster: name, Metadata: metadata, Placed: src.placed})
	s.must(err)
	src.on[tag], src.used[name] = name, true
	s.subscribe()
}

// forget lets the seconds pass after which a cluster forgets a source that has left it.
func (s *scenario) forget(src *source, name wire.ClusterName) {
	s.t.Helper()
	if src.used[name] {
		s.must(clusterpool.Groups(s.clusters[name]).SetHistory(s.t.Context(), src.id, 0))
	}
}

// move moves a source to the other cluster of the near tag.
func (s *scenario) move() bool {
	src, ok := pickIf(s, s.sources, func(src *source) bool { return src.on[near] != "" })
	if !ok {
		return false
	}
	stale := src.clusters()
	to := map[wire.ClusterName]wire.ClusterName{replicated: single, single: replicated}[src.on[near]]
	s.logf("move %s to %s", src.id, to)
	_, err := pick(s, s.running()...).api.UpdateMapping(s.t.Context(), src.id, near, wire.UpdateMapping{Cluster: to})
	s.must(err)
	src.on[near], src.used[to] = to, true
	s.remapped(src)
	if s.oneIn(3) { // the writer has not heard of the move yet
		s.writeDirectly(src, stale)
	}
	if s.oneIn(2) {
		s.writeDirectly(src, src.clusters())
	}
	return true
}

func (s *scenario) removeMapping() bool {
	tag := pick(s, near, far)
	src, ok := pickIf(s, s.sources, func(src *source) bool { return src.on[tag] != "" })
	if ok {
		s.unmap(src, tag)
	}
	return ok
}

func (s *scenario) unmap(src *source, tag wire.NodeTag) {
	s.t.Helper()
	s.logf("unmap %s from %s", src.id, src.on[tag])
	_, err := pick(s, s.running()...).api.RemoveMapping(s.t.Context(), src.id, tag)
	s.must(err)
	delete(src.on, tag)
	s.remapped(src)
	for _, sub := range s.subscriptions() {
		sub.switched = sub.switched || sub.source == src && len(src.used) > 1
	}
}

// declareGroup creates a permanent group, or makes a group permanent.
func (s *scenario) declareGroup() bool {
	g, exists := pickIf(s, s.groups, func(g *group) bool { return !g.permanent })
	if len(s.groups) < 3 && (!exists || s.oneIn(2)) {
		g, exists = s.newGroup(), true
		g.patterns = s.newPatterns()
	}
	if !exists {
		return false
	}
	s.declare(g)
	return true
}

func (s *scenario) declare(g *group) {
	s.t.Helper()
	s.logf("create %s: %v, keep_last %d, spread %v, size %q", g.name, g.patterns, g.keepLast, g.spread, g.size)
	_, err := pick(s, s.running()...).api.CreateGroup(s.t.Context(), wire.CreateGroup{Name: g.name, Sources: g.patterns, KeepLast: g.keepLast, Spread: g.spread})
	s.must(err)
	g.permanent = true
	s.subscribe()
}

// updateGroup changes keep_last of a permanent group, and sometimes gives it more sources.
func (s *scenario) updateGroup() bool {
	g, ok := pickIf(s, s.groups, func(g *group) bool { return g.permanent })
	if !ok {
		return false
	}
	g.keepLast = pick(s, 1, 3, keepAll)
	if more := s.newPatterns()[0]; !slices.Contains(g.patterns, more) {
		g.patterns = append(g.patterns, more)
	}
	s.logf("update %s: %v, keep_last %d", g.name, g.patterns, g.keepLast)
	_, err := pick(s, s.running()...).api.UpdateGroup(s.t.Context(), g.name, wire.UpdateGroup{Sources: g.patterns, KeepLast: &g.keepLast})
	s.must(err)
	for _, sub := range g.subs {
		sub.mayDrop = sub.mayDrop || g.keepLast < keepAll
	}
	s.subscribe()
	return true
}

func (s *scenario) removeGroup() bool {
	g, ok := pickIf(s, s.groups, func(g *group) bool { return len(g.consumers) == 0 })
	if ok {
		s.remove(g)
	}
	return ok
}

// remove stops a group's consumers and removes it.
func (s *scenario) remove(g *group) {
	s.t.Helper()
	for len(g.consumers) > 0 {
		s.leave(g.consumers[0], rejected)
	}
	s.logf("remove %s", g.name)
	_, err := pick(s, s.running()...).api.RemoveGroup(s.t.Context(), g.name)
	s.must(err)
	s.groups = slices.DeleteFunc(s.groups, func(other *group) bool { return other == g })
}

// waitRecorded waits until Raft has a consumer's pattern. A consumer does not wait for a slow leader.
func (s *scenario) waitRecorded(g *group, pattern string) {
	s.t.Helper()
	testkit.Until(s.t, fmt.Sprintf("%s is recorded with %s", g.name, pattern), func() error {
		record, err := s.api().Group(s.t.Context(), g.name)
		if err == nil && !slices.Contains(record.Sources, pattern) {
			err = fmt.Errorf("it has %v", record.Sources)
		}
		return err
	})
	s.catchUp()
}

// waitGone waits until no cluster lists a consumer.
func (s *scenario) waitGone(c *consumer) {
	s.t.Helper()
	testkit.Until(s.t, c.String()+" has left", func() error {
		list, err := s.api().Groups(s.t.Context(), "")
		for _, g := range list.Groups {
			if slices.ContainsFunc(g.Consumers, func(it wire.GroupConsumer) bool { return it.ID == c.hello.Consumer }) {
				err = errors.New("it is a consumer on " + string(g.Cluster))
			}
		}
		return err
	})
}
