package groups

import (
	"fmt"

	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// writeRun writes a run of more frames than its window for a new group with keep_last 1, which
// must get them all and then the end. midway happens while the writer pauses.
func (s *scenario) writeRun(midway func()) {
	s.t.Helper()
	src := pick(s, s.sources...)
	if src.on[near] == "" {
		s.mapTo(src, replicated)
	}
	s.catchUp()
	g := s.newGroup()
	g.keepLast, g.size = 1, ""
	s.startConsumer(g, []string{src.pattern()})
	s.check()
	writer, err := client.New(agenttest.Config(s.agents.Agents...))
	s.must(err)
	defer writer.Close()
	run, err := writer.Run(s.t.Context(), src.id, client.RunOptions{WaitFor: []wire.GroupName{g.name}})
	s.must(err)
	defer run.Abort(nil)

	var batch []ingest.Frame
	for range wire.RunWindow + 10 {
		batch = append(batch, s.nextIngested(src, "in a run"))
	}
	var writeStep errgroup.Group
	writeStep.Go(func() error {
		for _, f := range batch {
			if err := run.Put(f); err != nil {
				return err
			}
		}
		return run.Finish(nil)
	})
	s.waitPaused(g)
	midway()
	s.leave(g.consumers[0], rejected)
	s.startConsumer(g, g.patterns)
	c := g.consumers[0]
	testkit.Until(s.t, "the consumer gets the end", func() error {
		for s.take(c, 8, 0); len(c.held) > 0; s.take(c, 8, 0) {
			s.end(c, c.held, acknowledged)
		}
		if len(c.ends) == 0 {
			return fmt.Errorf("it has %+v", g.subs[src.id].tally())
		}
		return nil
	})
	s.must(writeStep.Wait())
	if n := g.subs[src.id].tally(); n.acked != int64(len(batch)) || n.reported > 0 || len(c.ends) != 1 || c.ends[0].Error != "" {
		s.t.Fatalf("the awaited group has %+v and the ends %+v, want %d frames and one good end", n, c.ends, len(batch))
	}
	s.check()
}

// waitPaused waits until a group's queue has the whole window of a run.
func (s *scenario) waitPaused(g *group) {
	s.t.Helper()
	testkit.Until(s.t, "the run pauses", func() error {
		list, err := s.api().Groups(s.t.Context(), "")
		for _, it := range list.Groups {
			if it.Name == g.name && len(it.Sources) > 0 && it.Sources[0].Waiting+it.Sources[0].Pending == wire.RunWindow {
				return nil
			}
		}
		return fmt.Errorf("%+v, %v", list.Groups, err)
	})
}

// runWithFault lets a run meet a fault that destroys no data.
func (s *scenario) runWithFault() {
	s.writeRun(s.failOver)
	s.writeRun(func() {
		s.stopAgent(pick(s, s.nodes...), s.oneIn(2))
		s.startAgents()
	})
}

// pattern matches only the source. Unlike its name, it is accepted while the source is unmapped.
func (src *source) pattern() string { return "[" + string(src.id[:1]) + "]" + string(src.id[1:]) }
