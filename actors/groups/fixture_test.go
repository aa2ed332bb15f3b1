package groups

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/testkit/leaktest"
	"github.com/framedb/framedb/internal/testkit/polltest"
	"github.com/framedb/framedb/internal/testkit/redistest"
	"github.com/framedb/framedb/raftstore/state"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

// fixture is a cluster with a real Redis, a Hub, and the Keeper of the cluster's owner.
type fixture struct {
	*Hub
	t       testing.TB
	servers *redistest.Cluster
	state   *store
	rdb     *redis.Client
	cluster *frames.Cluster
	paths   *sync.Map // *frames.Cluster by name
}

func newFixture(t testing.TB, sources ...wire.SourceID) *fixture { return newBedOf(t, 1, sources...) }

// newBedOf returns a bed whose cluster has the given number of members.
func newBedOf(t testing.TB, members int, sources ...wire.SourceID) *fixture {
	b := &fixture{t: t, state: &store{State: state.New()}, paths: &sync.Map{}}
	b.do(state.RegisterNode{Node: wire.Node{Name: "n1", Tags: []wire.NodeTag{"t1"}}})
	b = b.another("c1", "t1", members)
	for _, s := range sources {
		b.mapSource(s, withGroups)
	}
	b.Hub = b.hub("n1")
	return b
}

// hub returns the Hub of an agent.
func (b *fixture) hub(node wire.NodeName) *Hub {
	h := New(Config{
		Node: node, View: b.state.View, Store: b.state, Logger: slog.New(slog.DiscardHandler),
		Path: func(_ *state.View, name wire.ClusterName) (*frames.Cluster, error) {
			to, _ := b.paths.Load(name)
			return to.(*frames.Cluster), nil
		},
	})
	h.clusterTimeout, h.recordWithin = time.Minute, time.Minute
	b.t.Cleanup(h.Close)
	return h
}

// store is the replicated state of a deployment with one voter.
type store struct {
	*state.State
	leaderless atomic.Bool
	mu         sync.Mutex
}

func (s *store) Propose(_ context.Context, _ wire.RequestID, cmd state.Command) (state.Result, error) {
	if s.leaderless.Load() {
		return state.Result{}, wire.ErrNoLeader
	}
	text, err := state.Encode(cmd, "", time.Unix(1_700_000_000, 0))
	if err != nil {
		return state.Result{}, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	res := s.Apply(s.View().Index()+1, text)
	if res.Err != nil {
		return res, res.Err
	}
	return res, nil
}

// another starts a further cluster, and returns a bed that writes there.
func (b fixture) another(name wire.ClusterName, tag wire.NodeTag, members int) *fixture {
	b.servers = redistest.StartCluster(b.t, members)
	b.rdb = b.servers.Servers[0].Client()
	b.cluster = frames.New(frames.Config{Password: redistest.Password, RetryFor: time.Minute}, name, b.servers.Members(name))
	b.t.Cleanup(func() { b.cluster.Close() })
	b.paths.Store(name, b.cluster)
	b.do(state.CreateClusters{Names: []wire.ClusterName{name}, Spec: wire.ClusterSpec{NodeTag: tag, Replicas: 1, Quorum: 1}})
	return &b
}

const withGroups = `{"groups":true,"ref_count":1}`

func (b *fixture) mapSource(s wire.SourceID, metadata string) {
	b.do(state.CreateMapping{Source: s, NodeTag: "t1", Cluster: b.cluster.Name(), Metadata: json.RawMessage(metadata)})
}

func (b *fixture) do(cmd state.Command) (index uint64) {
	b.t.Helper()
	res, err := b.state.Propose(b.t.Context(), "", cmd)
	if err != nil {
		b.t.Fatalf("%s: %v", cmd.Type(), err)
	}
	return res.Index
}

// request applies a command as the API does.
func (b *fixture) request(cmd state.Command) {
	b.t.Helper()
	b.Committed(b.t.Context(), cmd, b.do(cmd))
}

// keep runs a Keeper until stop is called or the test ends.
func (b *fixture) keep() (stop func()) {
	var tracker SourceTracker
	k := Keeper{Cluster: b.cluster, Store: b.state, Logger: slog.New(slog.DiscardHandler), Sources: func() Sources { return tracker.Read(b.state.View(), b.cluster.Name()) }}
	k.Sources()
	ctx, cancel := context.WithCancel(b.t.Context())
	var running sync.WaitGroup
	running.Go(func() { k.Run(ctx) })
	b.t.Cleanup(running.Wait)
	return func() {
		cancel()
		running.Wait()
	}
}

// join connects a consumer.
func (b *fixture) join(in wire.Consume) *Consumer {
	b.t.Helper()
	in.Consumer = rand.Text()
	c, _, err := b.Open(b.t.Context(), in)
	if err != nil {
		b.t.Fatalf("Open: %v", err)
	}
	return c
}

func frame(source wire.SourceID, n int) wire.FrameKey {
	return wire.NewFrameKey(source, 0, 1, uint64(n))
}

// write stores frames as the first FrameDB's writers do: they only set keys.
func (b *fixture) write(source wire.SourceID, count int, numbers ...int) {
	b.t.Helper()
	for _, n := range numbers {
		f := frame(source, n)
		if err := b.rdb.MSet(b.t.Context(), f.Data("8x8"), "data "+f.String(), f.Data("64x48"), "large "+f.String(), f.Count(), count).Err(); err != nil {
			b.t.Fatal(err)
		}
	}
}

// take waits for n frames and returns their keys without the source's counters.
func (b *fixture) take(c *Consumer, n int) (numbers []uint64, ids []string) {
	b.t.Helper()
	for len(numbers) < n {
		got, err := c.Take(b.t.Context(), Want{Frames: n - len(numbers), Wait: time.Minute})
		if err != nil || len(got.List) == 0 {
			b.t.Fatalf("%d of %d frames came: %v", len(numbers), n, err)
		}
		for _, f := range got.List {
			numbers, ids = append(numbers, uint64(b.check(f))), append(ids, f.ID)
		}
		got.Release()
	}
	return numbers, ids
}

// put stores and announces frames as new writers do.
func (b *fixture) put(source wire.SourceID, numbers ...int) {
	b.t.Helper()
	for _, n := range numbers {
		f := frame(source, n)
		pairs := []frames.Pair{{Key: f.Data("8x8"), Value: []byte("data " + f.String())}, {Key: f.Count(), Value: []byte("1")}}
		b.must(b.cluster.PutFrame(b.t.Context(), f, pairs, frames.PutOptions{}, true))
	}
}

// span returns the numbers from first to last.
func span(first, last int) (numbers []int) {
	for n := first; n <= last; n++ {
		numbers = append(numbers, n)
	}
	return numbers
}

func (b *fixture) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

// want takes and acknowledges frames, compares their numbers, and returns the first frame.
func (b *fixture) want(c *Consumer, numbers ...int) (first wire.ConsumedFrame) {
	b.t.Helper()
	for len(numbers) > 0 {
		var got *Frames
		polltest.Until(b.t, fmt.Sprint("frame ", numbers[0]), func() (err error) {
			got, err = c.Take(b.t.Context(), Want{Frames: min(len(numbers), 100), Wait: time.Second})
			if err == nil && len(got.List) == 0 {
				err = errors.New("none came")
			}
			return err
		})
		var ids []string
		for _, f := range got.List {
			if n := b.check(f); n != numbers[0] {
				b.t.Fatalf("got frame %d, want %d", n, numbers[0])
			}
			if first.ID == "" {
				first = f.ConsumedFrame
			}
			numbers, ids = numbers[1:], append(ids, f.ID)
		}
		got.Release()
		b.must(c.End(b.t.Context(), ids, nil))
	}
	return first
}

// check compares a frame's data with what was written, and returns its number.
func (b *fixture) check(f Frame) int {
	key, size, _ := wire.ParseDataKey(f.Key)
	if want := map[string]string{"8x8": "data ", "64x48": "large "}[size] + key.String(); string(f.Data) != want {
		b.t.Errorf("frame %s has %q, want %q", f.ID, f.Data, want)
	}
	return int(key.Number)
}

// await waits until the first source of a group satisfies ok.
func (b *fixture) await(g wire.GroupName, what string, ok func(frames.GroupSource) bool) {
	b.t.Helper()
	polltest.Until(b.t, what, func() error {
		if s, err := b.cluster.GroupState(b.t.Context(), g); err != nil || len(s.Sources) == 0 || !ok(s.Sources[0]) {
			return fmt.Errorf("%+v, %v", s.Sources, err)
		}
		return nil
	})
}

// awaitKeys waits until n keys match a pattern.
func (b *fixture) awaitKeys(pattern string, n int) {
	b.t.Helper()
	polltest.Until(b.t, fmt.Sprint(n, " keys like ", pattern), func() error {
		if keys, err := b.rdb.Keys(b.t.Context(), pattern).Result(); err != nil || len(keys) != n {
			return fmt.Errorf("%d keys: %q, %v", len(keys), keys[:min(len(keys), 9)], err)
		}
		return nil
	})
}

// event waits for an event of a kind.
func (b *fixture) event(kind wire.GroupEventKind) (event wire.GroupEvent) {
	b.t.Helper()
	polltest.Until(b.t, string(kind), func() error {
		events, err := b.cluster.GroupEvents(b.t.Context())
		for _, event = range events {
			if event.Kind == kind {
				return nil
			}
		}
		return fmt.Errorf("%+v, %v", events, err)
	})
	return event
}
