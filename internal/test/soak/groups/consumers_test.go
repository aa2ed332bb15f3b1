package groups

import (
	"fmt"
	"slices"

	"github.com/framedb/framedb/client/wire"
)

// Steps of consumers.
var (
	plainConsumerSteps = []step{
		{12, consumerStep(func(s *scenario, c *consumer) bool { s.take(c, pick(s, 1, 1, 3, 8), 0); return true })},
		{9, heldFramesStep(func(s *scenario, c *consumer, batch []*delivery) { s.end(c, batch, acknowledged) })},
	}
	consumerChanges = []step{
		{4, (*scenario).join},
		{2, heldFramesStep(func(s *scenario, c *consumer, batch []*delivery) { s.end(c, batch, rejected) })},
		{2, heldFramesStep(func(s *scenario, c *consumer, batch []*delivery) { s.end(c, batch, unused) })},
		{2, consumerStep((*scenario).returnRepeatedly)},
		{1, consumerStep(func(s *scenario, c *consumer) bool { s.take(c, 8, 5); return true })},
		{2, consumerStep(func(s *scenario, c *consumer) bool { s.leave(c, rejected); return true })},
		{2, consumerStep(func(s *scenario, c *consumer) bool { s.leave(c, unused); return true })},
		{1, consumerStep((*scenario).loseAnswer)},
		{1, consumerStep((*scenario).changeAgent)},
	}
)

// consumerStep returns a step of a random consumer.
func consumerStep(act func(*scenario, *consumer) bool) func(*scenario) bool {
	return func(s *scenario) bool {
		all := s.consumers()
		return len(all) > 0 && act(s, pick(s, all...))
	}
}

// heldFramesStep returns a step on some of the frames that a random consumer holds. If none holds
// any, one asks for frames first.
func heldFramesStep(act func(*scenario, *consumer, []*delivery)) func(*scenario) bool {
	return func(s *scenario) bool {
		if len(s.consumers()) == 0 {
			return false
		}
		c, ok := pickIf(s, s.consumers(), func(c *consumer) bool { return len(c.held) > 0 })
		if !ok {
			c = pick(s, s.consumers()...)
			s.take(c, 3, 0)
		}
		if len(c.held) > 0 {
			act(s, c, pick(s, c.held, c.held, c.held[:1], c.held[len(c.held)-1:]))
		}
		return true
	}
}

func (s *scenario) newGroup() *group {
	s.named++
	g := &group{
		name: wire.GroupName(fmt.Sprint(s.prefix, "g", s.named)), keepLast: pick(s, 1, 3, keepAll, keepAll), spread: s.oneIn(6),
		size: pick(s, "", "", large), subs: map[wire.SourceID]*subscription{},
	}
	s.groups = append(s.groups, g)
	return g
}

func (s *scenario) newPatterns() []string {
	return []string{s.prefix + pick(s, "*", "*", "a?", "[ab]1")}
}

// join starts a consumer of a new or an existing group.
func (s *scenario) join() bool {
	g, exists := pickIf(s, s.groups, func(g *group) bool { return len(g.consumers) < 2 })
	switch {
	case s.hasLeader() && len(s.groups) < 3 && (!exists || s.oneIn(3)):
		s.startConsumer(s.newGroup(), s.newPatterns())
	case !exists:
		return false
	case s.hasLeader() && !g.permanent && s.oneIn(3):
		s.startConsumer(g, s.newPatterns())
	default:
		s.startConsumer(g, g.patterns)
	}
	return true
}

// startConsumer starts a consumer at a random agent.
func (s *scenario) startConsumer(g *group, patterns []string) {
	s.t.Helper()
	c := &consumer{group: g, hello: wire.Consume{
		Consumer: fmt.Sprintf("%016x", s.rand.Uint64()), Group: g.name, Sources: patterns, KeepLast: g.keepLast, Spread: g.spread, Size: g.size,
		Explicit: []string{"keep_last"}, Client: "model \x1b[2J",
	}}
	at := pick(s, s.running()...)
	s.logf("%v joins at %s: %v, keep_last %d, spread %v, size %q", c, at.Name, patterns, g.keepLast, g.spread, g.size)
	s.must(c.connect(at))
	g.consumers = append(g.consumers, c)
	for _, p := range patterns {
		if !slices.Contains(g.patterns, p) {
			g.patterns = append(g.patterns, p)
			s.waitRecorded(g, p)
		}
	}
	s.subscribe()
}

// take asks for up to n frames, unless the consumer holds enough already.
func (s *scenario) take(c *consumer, n int, lingerMS int64) {
	s.t.Helper()
	if len(c.held) >= 16 {
		return
	}
	got, err := c.request(wire.ConsumeRequest{Take: n, Wait: 5, Linger: lingerMS})
	s.must(err)
	for _, f := range got {
		s.logf("%v takes %s: delivery %d, dropped %d, restarted %v", c, f.Key, f.Deliveries, f.Dropped, f.Restarted)
	}
	s.must(c.deliver(got))
}

// end acknowledges or returns frames.
func (s *scenario) end(c *consumer, list []*delivery, result outcome) {
	s.t.Helper()
	if len(list) == 0 {
		return
	}
	r := wire.ConsumeRequest{Ack: ids(list)}
	if result != acknowledged {
		r = wire.ConsumeRequest{Nack: ids(list), Unused: result == unused}
	}
	if result == rejected {
		r.Delay = pick[int64](s, 0, 0, 30)
		r.Backoff, r.Reason = s.oneIn(2), "the model \x1b[2J rejects it"
	}
	s.logf("%v %s %s", c, []string{"acknowledges", "rejects", "did not use"}[result], numbers(list))
	_, err := c.request(r)
	s.must(err)
	c.release(list, result)
}

func numbers(list []*delivery) (all []string) {
	for _, d := range list {
		all = append(all, fmt.Sprint(d.sub.id, "#", d.number))
	}
	return all
}

// returnRepeatedly takes and returns a frame often enough to make it fail, if the deliveries count.
func (s *scenario) returnRepeatedly(c *consumer) bool {
	result := pick(s, rejected, unused)
	s.end(c, c.held, acknowledged)
	for range maxDeliveries + 1 {
		s.take(c, 1, 0)
		s.end(c, c.held, result)
	}
	return true
}

// leave stops a consumer in an orderly way, or lets it crash.
func (s *scenario) leave(c *consumer, result outcome) {
	s.t.Helper()
	if result == unused {
		s.must(c.send(wire.ConsumeRequest{Nack: []string{wire.AllFrames}, Unused: true}))
	}
	s.logf("%v %s with %s", c, map[outcome]string{rejected: "crashes", unused: "stops"}[result], numbers(c.held))
	c.conn.Close()
	c.release(c.held, result)
	c.group.consumers = slices.DeleteFunc(c.group.consumers, func(other *consumer) bool { return other == c })
	s.waitGone(c)
}

// loseAnswer crashes a consumer before it has read the answer to its request.
func (s *scenario) loseAnswer(c *consumer) bool {
	s.logf("%v does not read an answer", c)
	s.must(c.send(wire.ConsumeRequest{Take: 3, Wait: 5}))
	c.in.Peek(1)
	c.group.unreadResponses++
	s.leave(c, rejected)
	return true
}

// changeAgent moves a consumer to another agent, with the frames that it holds.
func (s *scenario) changeAgent(c *consumer) bool {
	to, ok := pickIf(s, s.running(), func(n *node) bool { return n != c.node })
	if ok {
		s.logf("%v moves to %s", c, to.Name)
		s.must(c.connect(to))
	}
	return ok
}
