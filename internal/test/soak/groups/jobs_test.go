package groups

import (
	"fmt"
	"slices"

	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

// jobRun is one start of a job. Its writer speaks the protocol, so it is killed by sending nothing more.
type jobRun struct {
	wire.UpdateRun
	source *source
	first  int // its first frame
}

// startJob begins a run of the scenario's job, and stores some frames.
func (s *scenario) startJob(src *source, g *group) *jobRun {
	s.t.Helper()
	r := &jobRun{source: src, first: len(src.frames), UpdateRun: wire.UpdateRun{
		Run: fmt.Sprintf("%016x", s.rand.Uint64()), Job: fmt.Sprintf("%016x", s.seed), WaitFor: []wire.GroupName{g.name},
		Unordered: true, NameFailures: true, Progress: true,
	}}

	s.logf("the job starts")
	testkit.Until(s.t, "the job's run begins", testkit.Holds(func() bool { return s.updateRun(src, &r.UpdateRun).State == wire.RunRunning }))
	for r.Frames < 3 {
		at := pick(s, s.nodes...)
		s.ingest(src, at, ingest.Master)
		s.waitSpool(at) // a slow write is answered from there
		r.Frames = int64(len(src.frames) - r.first)
		s.updateRun(src, &r.UpdateRun)
	}
	return r
}

// takeOfRun lets a consumer ask once, and checks that it has no frame of an earlier run.
func (s *scenario) takeOfRun(c *consumer, src *source, first int) {
	s.t.Helper()
	s.take(c, 1, 0)
	if slices.ContainsFunc(c.held, func(d *delivery) bool { return d.number < first }) {
		s.t.Fatalf("%v has %v, want no frame of %s before %d", c, numbers(c.held), src.id, first)
	}
}

// awaitFrameOfRun lets a consumer ask until it holds a frame.
func (s *scenario) awaitFrameOfRun(c *consumer, r *jobRun) {
	s.t.Helper()
	testkit.Until(s.t, c.String()+" gets a frame", testkit.Holds(func() bool {
		s.updateRun(r.source, &r.UpdateRun)
		s.takeOfRun(c, r.source, r.first)
		return len(c.held) > 0
	}))
}

// checkProgress checks that the writer learns exactly which of its frames are acknowledged.
func (s *scenario) checkProgress(r *jobRun, g *group) {
	s.t.Helper()
	var want []string
	for n := r.first; n < len(r.source.frames); n++ {
		if !g.subs[r.source.id].delivery(n).acked {
			want = append(want, r.source.frames[n].key.String())
		}
	}
	slices.Sort(want)

	testkit.Until(s.t, "the writer knows its progress", func() error {
		if got := s.updateRun(r.source, &r.UpdateRun).Progress; got == nil || got.Missed || !slices.Equal(got.Unfinished, want) {
			return fmt.Errorf("got %+v, want the unfinished frames %v", got, want)
		}
		return nil
	})
}

// finishJob ends a run, whose frames a consumer must all get and acknowledge.
func (s *scenario) finishJob(r *jobRun, c *consumer) {
	s.t.Helper()
	r.End = true
	testkit.Until(s.t, "the job ends well", func() error {
		s.end(c, c.held, acknowledged)
		s.takeOfRun(c, r.source, r.first)
		if got := s.updateRun(r.source, &r.UpdateRun); got.State != wire.RunEnded || got.Error != "" || len(c.ends) == 0 {
			return fmt.Errorf("the writer has %+v, and %v the ends %+v", got, c, c.ends)
		}
		return nil
	})

	if want := []wire.RunEnd{{Source: r.source.id, Run: r.Run}}; !slices.Equal(c.ends, want) {
		s.t.Fatalf("%v got the ends %+v, want %+v", c, c.ends, want)
	}
	s.checkLoop(c.group, storedRun{source: r.source, first: r.first, end: len(r.source.frames)})
}

// resumeJob kills a job's writer and consumer again and again. Each start must get further.
func (s *scenario) resumeJob() {
	src := s.onlyOn(pick(s, s.sources...), pick(s, replicated, remote))
	g := s.runGroup(src.pattern())

	for range 3 {
		r, c := s.startJob(src, g), g.consumers[0]
		s.awaitFrameOfRun(c, r)
		s.end(c, c.held, acknowledged)
		s.checkProgress(r, g)
		s.awaitFrameOfRun(c, r)

		s.logf("the job is killed")
		s.leave(c, rejected)
		if s.oneIn(3) {
			r.Abort, r.Error = true, "the model stops it"
			s.updateRun(src, &r.UpdateRun)
		}

		s.startConsumer(g, []string{src.pattern()})
		if s.oneIn(2) { // before the next writer
			s.takeOfRun(g.consumers[0], src, len(src.frames))
		}
		s.check()
	}

	s.finishJob(s.startJob(src, g), g.consumers[0])
	s.remove(g)
}

// runWithBrokenWorker lets one consumer of a pool return everything. The other one must get each frame.
func (s *scenario) runWithBrokenWorker() {
	src := s.onlyOn(pick(s, s.sources...), pick(s, single, remote))
	g := s.newGroup()
	g.keepLast, g.size, g.spread = 1, "", true
	for range 2 {
		s.startConsumer(g, []string{src.pattern()})
	}

	r, good, broken := s.startJob(src, g), g.consumers[0], g.consumers[1]
	s.awaitFrameOfRun(good, r)
	for range r.Frames - 1 {
		s.awaitFrameOfRun(broken, r)
		if broken.held[0].counted > 0 {
			s.t.Fatalf("%v gets %v again, although %v is at work", broken, numbers(broken.held), good)
		}
		s.end(broken, broken.held, rejected)
	}

	s.checkProgress(r, g)
	s.finishJob(r, good)
	s.remove(g)
}
