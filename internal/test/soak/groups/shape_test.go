package groups

import (
	"fmt"
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/clusterpool"
)

const maxLinks = 6

// chainChanges are the steps that change the shape of a chain.
var chainChanges = []step{
	{3, chainStep(func(s *scenario, _ *link) { s.ingestWithGaps() })},
	{2, chainChange((*scenario).moveChainToOtherTag)},
	{2, chainChange((*scenario).growChain)},
	{1, chainChange((*scenario).shortenChain)},
	{1, chainChange((*scenario).replaceStage)},
}

func chainChange(change func(*scenario) bool) func(*scenario) bool {
	return configStep(func(s *scenario) bool { return s.chain != nil && change(s) })
}

// keepChainMoving moves and reshapes the chain faster than its stages work, so that frames of several
// stays wait at each stage. Other scenarios rarely get there.
func (s *scenario) keepChainMoving() {
	if s.chain == nil {
		return
	}

	s.run(60, chainWork, chainChanges, []step{
		{10, chainChange((*scenario).moveChain)},
		{4, chainStep(func(s *scenario, _ *link) { s.ingestInChain() })},
		{2, chainChange((*scenario).replaceStage)},
		{2, chainChange((*scenario).insertStage)},
	})
}

// ingestWithGaps writes frames of which some lack the large size, so that the groups which want it miss them.
func (s *scenario) ingestWithGaps() {
	s.chain.origin.allSizes = false
	s.ingestInChain()
	s.chain.origin.allSizes = true
}

// moveChainToOtherTag unmaps the origin and maps it on the other node tag. A local one stays on its node.
func (s *scenario) moveChainToOtherTag() bool {
	c := s.chain
	if c.local {
		return false
	}

	from, to := near, remote
	if c.origin.on[near] == "" {
		from, to = far, pick(s, replicated, single)
	}

	s.unmap(c.origin, from)
	s.forgetChain(to)
	s.mapTo(c.origin, to)
	return true
}

// forgetChain is forget for the origin and the sources of all stages so far.
func (s *scenario) forgetChain(name wire.ClusterName) {
	s.t.Helper()
	for _, id := range s.chain.sources {
		s.must(clusterpool.Groups(s.clusters[name]).SetHistory(s.t.Context(), id, 0))
	}
}

// growChain adds a reader to a stage. It is owed what the stage forwards from now on, on any cluster.
func (s *scenario) growChain() bool {
	if len(s.chain.links) == maxLinks {
		return false
	}

	stage, _ := pickIf(s, s.chain.links, func(l *link) bool { return l.hello.Forward })
	s.startLink(s.newLink(stage, pick(s, small, large), s.oneIn(2)))
	return true
}

// shortenChain removes a group without readers.
func (s *scenario) shortenChain() bool {
	c := s.chain
	last, found := pickIf(s, c.links[1:], func(l *link) bool { return len(c.readersOf(l)) == 0 })
	if !found {
		return false
	}

	s.removeLink(last)
	c.links = slices.DeleteFunc(c.links, func(l *link) bool { return l == last })
	return true
}

// replaceStage removes a stage with its frames and starts it again. Its readers keep what they are owed.
func (s *scenario) replaceStage() bool {
	stage, _ := pickIf(s, s.chain.links, func(l *link) bool { return l.hello.Forward })
	s.removeLink(stage)
	s.catchUp()

	stage.owed, stage.gaps = nil, gaps{}
	s.chain.mayRestart = true // a cluster may still be reporting that it has the removed group
	s.startLink(stage)
	return true
}

// newLink adds a group to the model that reads a stage, or the origin if stage is nil.
func (s *scenario) newLink(stage *link, size string, forward bool) *link {
	c := s.chain
	g := &group{name: wire.GroupName(fmt.Sprint("stage-", s.prefix, len(c.sources)))}
	l := &link{stage: stage, reads: c.origin.id, writes: wire.Stage{Group: g.name, Origin: c.origin.id}.Source()}

	pattern := string(c.origin.id)
	if stage != nil {
		l.reads, pattern = stage.writes, string(stage.group.name)+".*"
	}
	l.consumer = &consumer{group: g, hello: wire.Consume{Group: g.name, Sources: []string{pattern}, KeepLast: keepAll, Size: size, Forward: forward}}

	c.links = append(c.links, l)
	c.sources = append(c.sources, l.writes)
	return l
}

func (s *scenario) startLink(l *link) {
	s.t.Helper()
	s.logf("%s begins to read %s in %s; forwards: %v", l.group.name, l.reads, l.hello.Size, l.hello.Forward)
	s.connectInChain(l)
	s.waitRecorded(l.group, l.hello.Sources[0])
	s.chain.joinedAfterMove = len(s.chain.origin.used) > 1
}

func (s *scenario) removeLink(l *link) {
	s.t.Helper()
	s.logf("remove %s", l.group.name)
	l.conn.Close()
	s.waitGone(l.consumer)

	_, err := s.api().RemoveGroup(s.t.Context(), l.group.name)
	s.must(err)
}

func (c *chain) readersOf(stage *link) []*link {
	return slices.DeleteFunc(slices.Clone(c.links), func(l *link) bool { return l.stage != stage })
}
