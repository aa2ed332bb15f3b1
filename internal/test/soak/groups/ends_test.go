package groups

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"syscall"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

// storedRun is a run whose writer has stored frames, and only sends heartbeats now.
type storedRun struct {
	*client.Run
	source     *source
	first, end int // its frames
}

// storeRun starts a run at one agent, which awaits a group, and stores some frames.
func (s *scenario) storeRun(at *node, src *source, g *group) storedRun {
	s.t.Helper()
	n := 2 + s.rand.IntN(8)
	stored := make(chan struct{}, n)
	run, err := at.api.Run(s.t.Context(), src.id, client.RunOptions{WaitFor: []wire.GroupName{g.name}, Each: func(ingest.Result) { stored <- struct{}{} }})
	s.must(err)
	s.t.Cleanup(func() { run.Abort(nil) })
	for range n {
		s.must(run.Put(s.nextIngested(src, "in a run through "+string(at.Name))))
	}
	testkit.Until(s.t, "the run's frames are stored", testkit.Holds(func() bool { return len(stored) == n }))
	return storedRun{run, src, len(src.frames) - n, len(src.frames)}
}

// finishRun ends a run and lets a consumer loop over it. Both must fail for the reason, if one is given.
func (s *scenario) finishRun(r storedRun, c *consumer, reason string) {
	s.t.Helper()
	var writer errgroup.Group
	writer.Go(func() error { return r.Finish(nil) })
	s.loop(c, reason)
	if err := writer.Wait(); (err == nil) != (reason == "") || err != nil && !strings.Contains(err.Error(), reason) {
		s.t.Fatalf("the writer got %v, want %q", err, reason)
	}
}

// loop lets a consumer take and acknowledge frames up to its next end, which must have the error.
func (s *scenario) loop(c *consumer, reason string) {
	s.t.Helper()
	before := len(c.ends)
	testkit.Until(s.t, c.String()+" gets an end", testkit.Holds(func() bool {
		s.end(c, c.held, acknowledged)
		s.take(c, 8, 0)
		return len(c.ends) > before
	}))
	s.logf("%v has the ends %+v", c, c.ends)
	if got := c.ends[before].Error; len(c.ends) != before+1 || (got == "") != (reason == "") || !strings.Contains(got, reason) {
		s.t.Fatalf("%v got the ends %+v, want a new one with the error %q", c, c.ends, reason)
	}
}

// checkLoop checks that a group has acknowledged all frames of a run, and has had no later one.
func (s *scenario) checkLoop(g *group, r storedRun) {
	s.t.Helper()
	for n := r.first; n < len(r.source.frames); n++ {
		if d := g.subs[r.source.id].delivery(n); n < r.end && !d.acked || n >= r.end && d.id != "" {
			s.t.Fatalf("at the end of the run of frames %d to %d, frame %d has %+v", r.first, r.end-1, n, *d)
		}
	}
	s.check()
}

// runGroup returns a new group with keep_last 1 and one consumer. It may be permanent, or spread.
func (s *scenario) runGroup(sources ...string) *group {
	s.t.Helper()
	g := s.newGroup()
	g.keepLast, g.size, g.spread = 1, "", s.oneIn(2)
	if s.oneIn(2) {
		g.patterns = sources
		s.declare(g)
		s.catchUp()
	}
	s.startConsumer(g, sources)
	s.check()
	return g
}

// onlyOn leaves a source with one mapping.
func (s *scenario) onlyOn(src *source, name wire.ClusterName) *source {
	s.t.Helper()
	for tag := range src.on {
		s.unmap(src, tag)
	}
	s.mapTo(src, name)
	s.catchUp()
	s.check()
	return src
}

// repeatFailedRuns lets runs fail, with and without their consumer, and repeats each at once.
func (s *scenario) repeatFailedRuns() {
	for _, consumerStops := range []bool{true, false} {
		src := s.onlyOn(pick(s, s.sources...), pick(s, replicated, remote))
		g := s.runGroup(src.pattern())
		failed := s.storeRun(pick(s, s.nodes...), src, g)
		if s.take(g.consumers[0], 1, 0); consumerStops {
			s.leave(g.consumers[0], unused)
		}
		s.logf("the run fails")
		failed.Abort(errors.New("the model stops it"))
		if consumerStops {
			s.startConsumer(g, []string{src.pattern()})
		}
		second := s.storeRun(pick(s, s.nodes...), src, g)
		s.loop(g.consumers[0], "the model stops it")
		s.checkLoop(g, failed)
		s.leave(g.consumers[0], unused)
		s.startConsumer(g, []string{src.pattern()})
		s.finishRun(second, g.consumers[0], "")
		s.checkLoop(g, second)
		s.remove(g)
	}
}

// runSeveral gives each source a run on one cluster, and lets them end one after the other.
func (s *scenario) runSeveral() {
	for _, src := range s.sources {
		s.onlyOn(src, single)
	}
	g := s.runGroup(s.prefix + "*")
	cluster, err := s.api().Cluster(s.t.Context(), single)
	s.must(err)
	runs := map[*source]*wire.UpdateRun{}
	for _, src := range s.sources {
		runs[src] = &wire.UpdateRun{Run: fmt.Sprintf("%016x", s.rand.Uint64()), WaitFor: []wire.GroupName{g.name}}
	}
	testkit.Until(s.t, "the runs share half of the memory", func() error {
		var shares []int64
		for _, src := range s.sources {
			shares = append(shares, s.updateRun(src, runs[src]).MaxBytes)
		}
		if slices.Min(shares) < cluster.MaxMemory/16 || shares[0]+shares[1]+shares[2] > cluster.MaxMemory/2 {
			return fmt.Errorf("they have %v of %d bytes", shares, cluster.MaxMemory)
		}
		return nil
	})
	for len(runs) > 0 {
		ending, _ := pickIf(s, s.sources, func(src *source) bool { return runs[src] != nil })
		for _, src := range s.sources {
			if in, before := runs[src], len(src.frames); in != nil {
				s.ingest(src, pick(s, s.nodes...), ingest.Master)
				if in.Frames += int64(len(src.frames) - before); src == ending {
					in.End, in.Error = true, pick(s, "", "the input is damaged")
				}
				s.updateRun(src, in)
			}
		}
		s.loop(g.consumers[0], runs[ending].Error)
		s.end(g.consumers[0], g.consumers[0].held, acknowledged)
		s.checkLoop(g, storedRun{source: ending, first: g.subs[ending.id].first, end: len(ending.frames)})
		testkit.Until(s.t, "the writer learns of the end, which frees its source", func() error {
			if run := s.updateRun(ending, runs[ending]); run.State != wire.RunEnded || run.Error != runs[ending].Error {
				return fmt.Errorf("it gets %+v", run)
			}
			return nil
		})
		delete(runs, ending)
	}
}

// updateRun speaks the protocol of a run's writer, at a random agent.
func (s *scenario) updateRun(src *source, in *wire.UpdateRun) (run wire.Run) {
	s.t.Helper()
	web := pick(s, s.nodes...).SocketHTTP()
	body, _ := json.Marshal(in)
	req, err := http.NewRequestWithContext(s.t.Context(), http.MethodPut, "http://localhost/v1/runs/"+string(src.id), bytes.NewReader(body))
	s.must(err)
	req.Header.Set("Content-Type", "application/json")
	testkit.Until(s.t, "an agent takes the run's state", func() error {
		req.Body, _ = req.GetBody()
		res, err := web.Do(req)
		if err != nil {
			return err
		}
		defer res.Body.Close()
		if res.StatusCode != http.StatusOK {
			return errors.New(res.Status)
		}
		return json.NewDecoder(res.Body).Decode(&run)
	})
	in.Clusters = run.Clusters
	return run
}

// stallAgents lets the only agent of a run's writer stall for longer than a writer may be silent:
// first an agent that owns no cluster, and then the owner.
func (s *scenario) stallAgents() {
	src := s.onlyOn(pick(s, s.sources...), single)
	g := s.runGroup(src.pattern())
	for _, n := range []*node{s.nodes[2], s.nodes[0]} {
		for _, c := range s.consumers() { // they would expire, which the model cannot foresee
			if c.node == n {
				s.changeAgent(c)
			}
		}
		s.evacuateChain(n, func() bool { return false })
		run := s.storeRun(n, src, g)
		s.logf("%s stalls", n.Name)
		s.must(n.Signal(syscall.SIGSTOP))
		s.passSilence(src)
		s.must(n.Signal(syscall.SIGCONT))
		s.startAgents()
		s.finishRun(run, g.consumers[0], "")
		s.checkLoop(g, run)
	}
}

// passSilence returns when the last heartbeat of a run is 11.5 s old, of which it skips seven.
func (s *scenario) passSilence(src *source) {
	s.t.Helper()
	const script = `local text, now = redis.call('HGET', 'framedb:runs', ARGV[1]), redis.call('TIME')
		if not text then return 1e9 end
		local run = cjson.decode(text)
		if run.skipped ~= run.beat then
			run.beat, run.watched, run.skipped = run.beat - 7000, run.watched and run.watched - 7000, run.beat - 7000
			redis.call('HSET', 'framedb:runs', ARGV[1], cjson.encode(run))
		end
		return now[1] * 1000 + now[2] / 1000 - run.beat`
	s.onMaster(src.on[near], "the writer is silent", func(ctx context.Context, rdb *redis.Client) error {
		silence, err := rdb.Eval(ctx, script, nil, string(src.id)).Int()
		if err == nil && silence < 11500 {
			err = fmt.Errorf("for %d ms", silence)
		}
		return err
	})
}

// loseLocalFrames lets a run of a local source succeed, and a second one lose its frames with their agent.
func (s *scenario) loseLocalFrames() {
	src, holder := pick(s, s.sources...), s.nodes[0]
	src.local = true
	g := s.runGroup(s.onlyOn(src, pick(s, replicated, single)).pattern())
	run := s.storeRun(holder, src, g)
	s.finishRun(run, g.consumers[0], "")
	s.checkLoop(g, run)

	run = s.storeRun(holder, src, g)
	for _, sub := range s.subscriptions() {
		sub.mayDrop = sub.mayDrop || sub.source == src
	}
	for _, f := range src.frames[g.subs[src.id].first:] {
		f.mayBeLost = true
	}
	s.stopAgent(holder, s.oneIn(2))
	s.startAgents()
	if len(g.consumers) == 0 {
		s.startConsumer(g, g.patterns)
	}
	s.finishRun(run, g.consumers[0], fmt.Sprintf("has not acknowledged %d of the frames", run.end-run.first))
}
