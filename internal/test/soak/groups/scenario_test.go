package groups

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"unicode"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/framekeys"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// scenario is a sequence of steps on sources and groups of its own, whose names begin with prefix.
type scenario struct {
	*deployment
	seed    uint64
	streams uint64 // of random numbers so far
	rand    *rand.Rand
	prefix  string
	sources []*source
	groups  []*group
	chain   *chain           // nil if an agent does not know stages
	dead    wire.ClusterName // set while its node is lost
	named   int              // groups so far
}

// step does one thing and updates the model. It returns false if it is not possible now, which
// must not depend on the frames that consumers happened to get.
type step struct {
	weight int
	run    func(*scenario) bool
}

func newScenario(t *testing.T, d *deployment, seed uint64, prefix string) *scenario {
	own := *d
	own.t = d.t.ofScenario(t, seed)
	s := &scenario{deployment: &own, seed: seed, rand: rand.New(rand.NewPCG(seed, 0)), prefix: prefix}
	for _, name := range []string{"a1", "a2", "b1"} {
		s.sources = append(s.sources, &source{
			id: wire.SourceID(prefix + name), on: map[wire.NodeTag]wire.ClusterName{}, used: map[wire.ClusterName]bool{},
		})
	}
	t.Cleanup(func() {
		for _, c := range s.consumers() {
			c.conn.Close()
		}
		if s.chain != nil {
			for _, l := range s.chain.links {
				if l.conn != nil {
					l.conn.Close()
				}
			}
		}
	})
	return s
}

func (s *scenario) logf(format string, args ...any) {
	s.t.note(fmt.Sprintf(format, args...))
}

func pick[T any](s *scenario, list ...T) T { return list[s.rand.IntN(len(list))] }

// pickIf returns a random element that satisfies ok.
func pickIf[T any](s *scenario, list []T, ok func(T) bool) (found T, exists bool) {
	list = slices.DeleteFunc(slices.Clone(list), func(x T) bool { return !ok(x) })
	if len(list) == 0 {
		return found, false
	}
	return pick(s, list...), true
}

func (s *scenario) oneIn(n int) bool { return s.rand.IntN(n) == 0 }

func (s *scenario) consumers() (all []*consumer) {
	for _, g := range s.groups {
		all = append(all, g.consumers...)
	}
	return all
}

func (s *scenario) subscriptions() (all []*subscription) {
	for _, g := range s.groups {
		for _, id := range slices.Sorted(maps.Keys(g.subs)) {
			all = append(all, g.subs[id])
		}
	}
	return all
}

// subscribe adds the subscriptions that follow from the patterns and mappings. They are owed
// each frame from the next one on.
func (s *scenario) subscribe() {
	for _, g := range s.groups {
		for _, src := range s.sources {
			if g.subs[src.id] == nil && len(src.on) > 0 && g.wants(src) {
				g.subs[src.id] = &subscription{
					source: src, group: g, first: len(src.frames), deliveries: map[int]*delivery{}, mayDrop: g.keepLast < keepAll,
				}
			}
		}
	}
}

// run takes n random steps, and checks the model after each.
func (s *scenario) run(n int, steps ...[]step) {
	s.t.Helper()
	var weighted []step
	for _, st := range slices.Concat(steps...) {
		weighted = append(weighted, slices.Repeat([]step{st}, st.weight)...)
	}
	defer s.nextStream()
	for n > 0 {
		if s.nextStream(); pick(s, weighted...).run(s) {
			s.check()
			n--
		}
	}
}

// nextStream changes to fresh random numbers. How many a step draws depends on timing, and a
// seed must select the same steps on each machine.
func (s *scenario) nextStream() {
	s.streams++
	s.rand = rand.New(rand.NewPCG(s.seed, s.streams))
}

// check waits until Redis agrees with the model. Agents notice a closed connection, for
// example, only after a moment.
func (s *scenario) check() {
	s.t.Helper()
	testkit.Until(s.t, "Redis agrees with the model", func() error { _, err := s.compare(); return err })
}

// compare compares Redis with the model once, and returns the number of queued frames.
func (s *scenario) compare() (queued int64, err error) {
	list, err := s.api().Groups(s.t.Context(), "")
	if err != nil || len(list.Unreachable) > 0 {
		return 0, fmt.Errorf("unreachable: %v, error: %v", list.Unreachable, err)
	}
	var problems []error
	for _, sub := range s.subscriptions() {
		var queues []wire.GroupSource
		receives := len(sub.on) == 0
		for _, g := range list.Groups {
			for _, q := range g.Sources {
				if g.Name == sub.group.name && q.Source == sub.id {
					queues = append(queues, q)
					queued += q.Waiting + q.Pending
					receives = receives || sub.on[g.NodeTag] == g.Cluster
				}
			}
		}
		if !receives {
			problems = append(problems, fmt.Errorf("%v: no cluster of %v has a queue", sub, sub.on))
		}
		problems = append(problems, sub.noteFailures(list.Events), sub.checkCounters(queues))
	}
	return queued, errors.Join(problems...)
}

// noteFailures records the frames that have failed, and checks that they were at fault.
func (s *subscription) noteFailures(events []wire.GroupEvent) error {
	for _, e := range events {
		key, _ := wire.ParseFrame(e.Frame)
		if e.Kind != wire.FrameFailed || e.Group != s.group.name || key.Source() != s.id {
			continue
		}
		d := s.delivery(int(key.Number))
		if d.failed = true; d.counted+s.group.unreadResponses < maxDeliveries {
			return fmt.Errorf("%v: %s has failed after %d deliveries that count", s, e.Frame, d.counted)
		}
	}
	return nil
}

// finish drains all groups, and checks what their programs were told and what is left in Redis.
func (s *scenario) finish() {
	s.t.Helper()
	s.logf("finish")
	s.startAgents()
	s.startConsumers()
	s.drain()
	for _, src := range s.sources {
		if len(src.on) == 0 {
			s.mapTo(src, single)
		}
	}
	s.check()
	s.writeLastFrames()
	s.check()
	s.drain()
	for _, sub := range s.subscriptions() {
		s.must(sub.checkReports())
	}
	s.checkOutput()
	s.checkFindings()
	for len(s.groups) > 0 {
		s.remove(s.groups[0])
	}
	s.checkLeftovers()
	for _, src := range s.sources {
		for tag := range src.on {
			s.unmap(src, tag)
		}
	}
	if s.chain != nil {
		s.finishChain()
	}
}

// writeLastFrames writes a frame of each source that every group takes. It reports what was skipped before it.
func (s *scenario) writeLastFrames() {
	s.t.Helper()
	for _, src := range s.sources {
		f := s.newFrame(src)
		f.sizes[large] = []byte("the last frame")
		s.store(src, f, src.clusters())
	}
}

// startConsumers gives each group a consumer for all its sources, which drain needs.
func (s *scenario) startConsumers() {
	s.t.Helper()
	for _, g := range s.groups {
		s.startConsumer(g, g.patterns)
	}
}

// drain lets all consumers take and acknowledge frames until none is queued.
func (s *scenario) drain() {
	s.t.Helper()
	testkit.Until(s.t, "the groups are drained", func() error {
		s.takeAndAcknowledge()
		queued, err := s.compare()
		if err == nil && queued > 0 {
			err = fmt.Errorf("%d frames are queued", queued)
		}
		return err
	})
}

func (s *scenario) takeAndAcknowledge() {
	s.t.Helper()
	for _, c := range s.consumers() {
		s.end(c, c.held, acknowledged)
		s.take(c, 16, 0)
		s.end(c, c.held, acknowledged)
	}
}

// checkOutput checks what an operator reads.
func (s *scenario) checkOutput() {
	s.t.Helper()
	for _, command := range [][]string{{"group", "list"}, {"group", "events"}} {
		out, err := s.command(s.nodes[0], agenttest.Binary(), command...).CombinedOutput()
		if err != nil || strings.ContainsFunc(string(out), func(r rune) bool { return unicode.IsControl(r) && r != '\n' }) {
			s.t.Fatalf("framedb %v: %v, or its output has control characters: %q", command, err, out)
		}
	}
}

// checkLeftovers checks that only the histories, of one frame each, hold frames.
func (s *scenario) checkLeftovers() {
	s.t.Helper()
	for name := range s.clusters {
		s.onMaster(name, "only histories hold frames", func(ctx context.Context, rdb *redis.Client) error {
			for _, src := range s.sources {
				keys, err := frameKeys(ctx, rdb, src)
				if err != nil || len(keys) > 3 { // a count and two sizes
					return fmt.Errorf("keys %q, error %v", keys, err)
				}
			}
			return nil
		})
	}
}

// frameKeys returns the keys of a source's frames, also behind stages. It leaves out descriptors, because
// those of an agent that has ended wait for the sweep.
func frameKeys(ctx context.Context, rdb *redis.Client, src *source) ([]string, error) {
	keys, err := rdb.Keys(ctx, "*"+string(src.id)+`\?*`).Result()
	return slices.DeleteFunc(keys, func(key string) bool { return strings.HasPrefix(key, framekeys.DescriptorPrefix) }), err
}
