package groups

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/test/testkit"
)

// redeploys are the steps that change running programs.
var redeploys = []step{
	{2, configStep((*scenario).restartWithOtherSettings)},
	{1, chainChange((*scenario).restartStageWithOtherSettings)},
	{1, chainChange((*scenario).insertStage)},
	{1, chainChange((*scenario).makeStagePermanent)},
}

// restartWithOtherSettings replaces the consumers of a group by one with another keep_last.
func (s *scenario) restartWithOtherSettings() bool {
	g, found := pickIf(s, s.groups, func(g *group) bool { return !g.permanent })
	if !found {
		return false
	}

	keepLast, _ := pickIf(s, []int{1, 3, keepAll}, func(n int) bool { return n != g.keepLast })
	for len(g.consumers) > 0 {
		s.leave(g.consumers[0], pick(s, unused, rejected))
	}

	g.keepLast = keepLast
	for _, sub := range g.subs {
		sub.mayDrop = sub.mayDrop || keepLast < keepAll
	}
	s.startConsumer(g, g.patterns)
	return true
}

// restartStageWithOtherSettings is a rolling update, which keeps all that the stage is owed.
func (s *scenario) restartStageWithOtherSettings() bool {
	l := s.chain.links[0]
	if s.isPermanent(l) {
		return false
	}

	s.waitMember(l)
	l.hello.KeepLast++
	s.logf("%s gets keep_last %d", l.group.name, l.hello.KeepLast)

	early := &consumer{group: l.group, hello: l.hello}
	early.hello.Consumer, early.hello.Resumed, early.hello.Held = fmt.Sprintf("%016x", s.rand.Uint64()), false, nil
	if err := early.connect(pick(s, s.running()...)); !errors.Is(err, wire.ErrConflict) {
		s.t.Fatalf("%v got %v beside %v, want a conflict", early, err, l)
	}

	s.restartInChain(l)
	return true
}

// waitMember waits until a link's consumer has joined the origin's cluster.
func (s *scenario) waitMember(l *link) {
	s.t.Helper()
	for _, name := range s.chain.origin.on {
		s.onMaster(name, l.String()+" is a member", func(ctx context.Context, rdb *redis.Client) error {
			return rdb.HGet(ctx, "framedb:members:"+string(l.group.name), l.hello.Consumer).Err()
		})
	}
}

// insertStage puts a new stage before another, which starts again to read it. That one gives up its
// former queue, and must report a restart.
func (s *scenario) insertStage() bool {
	c := s.chain
	l, found := pickIf(s, c.links, func(l *link) bool { return l.hello.Forward && l.stage != nil && !s.isPermanent(l) })
	if !found || len(c.links) == maxLinks {
		return false
	}

	s.logf("%v ends, to read a new stage", l)
	l.conn.Close()
	s.waitGone(l.consumer)

	inserted := s.newLink(l.stage, small, true)
	c.links = slices.Insert(c.links[:len(c.links)-1], slices.Index(c.links, l), inserted)
	l.stage, l.reads, l.hello.Sources = inserted, inserted.writes, []string{string(inserted.group.name) + ".*"}
	l.owed, l.gaps, c.mayRestart = nil, gaps{owesRestart: true}, true

	for _, next := range pick(s, []*link{inserted, l}, []*link{l, inserted}) {
		s.startLink(next)
	}
	for _, name := range c.origin.on {
		s.onMaster(name, l.String()+" reads the new stage", func(ctx context.Context, rdb *redis.Client) error {
			return rdb.HGet(ctx, groupstore.GroupsKey(l.reads), string(l.group.name)).Err()
		})
	}
	return true
}

// makeStagePermanent names no setting, so the stage and its consumer go on as they are.
func (s *scenario) makeStagePermanent() bool {
	l, found := pickIf(s, s.chain.links, func(l *link) bool { return l.hello.Forward && !s.isPermanent(l) })
	if !found {
		return false
	}

	s.logf("%s becomes permanent", l.group.name)
	got, err := pick(s, s.running()...).api.CreateGroup(s.t.Context(), wire.CreateGroup{Name: l.group.name, Sources: l.hello.Sources})
	s.must(err)
	if !got.Forward || got.KeepLast != l.hello.KeepLast {
		s.t.Fatalf("got %+v, want the settings of %+v", got, l.hello)
	}
	return true
}

func (s *scenario) isPermanent(l *link) bool {
	s.t.Helper()
	var record wire.GroupRecord
	testkit.Until(s.t, string(l.group.name)+" is recorded", func() (err error) {
		record, err = s.api().Group(s.t.Context(), l.group.name)
		return err
	})
	return record.Permanent
}
