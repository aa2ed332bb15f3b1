package groups

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups/membership"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/memory/framewrite"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/memory/redismaster"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
	"github.com/framedb/framedb/internal/test/testkit/storetest"
	"github.com/framedb/framedb/raftstore/state"
)

func TestMain(m *testing.M) { testkit.RunAndCheckLeaks(m) }

// fixture is a cluster with a real Redis, a Hub, and the Keeper of the cluster's owner.
type fixture struct {
	*Hub
	t       testing.TB
	servers *redistest.Cluster
	state   *storetest.Store
	rdb     *redis.Client
	cluster *frames.Cluster
	paths   *sync.Map // *frames.Cluster by name
}

func newFixture(t testing.TB, sources ...wire.SourceID) *fixture {
	return newFixtureOf(t, 1, sources...)
}

// newFixtureOf returns a fixture whose cluster has the given number of members.
func newFixtureOf(t testing.TB, members int, sources ...wire.SourceID) *fixture {
	fx := &fixture{t: t, state: storetest.New(), paths: &sync.Map{}}
	fx.do(state.RegisterNode{Node: wire.Node{Name: "n1", Tags: []wire.NodeTag{"t1"}}})
	fx = fx.addCluster("c1", "t1", members)
	for _, s := range sources {
		fx.mapSource(s, withGroups)
	}
	fx.Hub = fx.hub("n1")
	return fx
}

// hub returns the Hub of an agent.
func (fx *fixture) hub(node wire.NodeName) *Hub {
	h := New(Config{
		Node: node, View: fx.state.View, Store: fx.state, Logger: slog.New(slog.DiscardHandler),
		Path: func(_ *state.View, name wire.ClusterName) (*frames.Cluster, error) {
			to, _ := fx.paths.Load(name)
			return to.(*frames.Cluster), nil
		},
	})
	h.clusterTimeout, h.recordTimeout = time.Minute, time.Minute
	h.patience = membership.Patience{Healthy: time.Minute, Slow: time.Minute}
	fx.t.Cleanup(h.Close)
	return h
}

// addCluster starts a further cluster, and returns a fixture that writes there.
func (fx fixture) addCluster(name wire.ClusterName, tag wire.NodeTag, members int) *fixture {
	fx.servers = redistest.StartCluster(fx.t, members)
	fx.rdb = fx.servers.Servers[0].Client()
	fx.cluster = frames.New(frames.Config{Password: redistest.Password, RetryFor: time.Minute}, name, fx.servers.Members(name))
	fx.t.Cleanup(func() { fx.cluster.Close() })
	fx.paths.Store(name, fx.cluster)
	fx.do(state.CreateClusters{Names: []wire.ClusterName{name}, Spec: wire.ClusterSpec{NodeTag: tag, Replicas: 1, Quorum: 1}})
	return &fx
}

const withGroups = `{"groups":true,"ref_count":1}`

func (fx *fixture) mapSource(s wire.SourceID, metadata string) {
	fx.do(state.CreateMapping{Source: s, NodeTag: "t1", Cluster: fx.cluster.Name(), Metadata: json.RawMessage(metadata)})
}

func (fx *fixture) do(cmd state.Command) (index uint64) {
	fx.t.Helper()
	return fx.state.Must(fx.t, cmd).Index
}

// request applies a command as the API does.
func (fx *fixture) request(cmd state.Command) {
	fx.t.Helper()
	fx.Committed(fx.t.Context(), cmd, fx.do(cmd))
}

// runKeeper runs a Keeper until stop is called or the test ends.
func (fx *fixture) runKeeper() (stop func()) {
	var tracker SourceTracker
	k := Keeper{Cluster: fx.cluster, Store: fx.state, Logger: slog.New(slog.DiscardHandler), Sources: func() Sources { return tracker.Read(fx.state.View(), fx.cluster.Name()) }}
	k.Sources()
	ctx, cancel := context.WithCancel(fx.t.Context())
	var running sync.WaitGroup
	running.Go(func() { k.Run(ctx) })
	fx.t.Cleanup(running.Wait)
	return func() {
		cancel()
		running.Wait()
	}
}

// join connects a consumer.
func (fx *fixture) join(in wire.Consume) *Consumer {
	fx.t.Helper()
	in.Consumer = rand.Text()
	c, _, err := fx.Open(fx.t.Context(), in)
	if err != nil {
		fx.t.Fatalf("Open: %v", err)
	}
	return c
}

func frame(source wire.SourceID, n int) wire.FrameKey {
	return wire.NewFrameKey(source, 0, 1, uint64(n))
}

// write stores frames as the first FrameDB's writers do: they only set keys.
func (fx *fixture) write(source wire.SourceID, count int, numbers ...int) {
	fx.t.Helper()
	for _, n := range numbers {
		f := frame(source, n)
		if err := fx.rdb.MSet(fx.t.Context(), f.Data("8x8"), "data "+f.String(), f.Data("64x48"), "large "+f.String(), f.Count(), count).Err(); err != nil {
			fx.t.Fatal(err)
		}
	}
}

// take waits for n frames and returns their keys without the source's counters.
func (fx *fixture) take(c *Consumer, n int) (numbers []uint64, ids []string) {
	fx.t.Helper()
	for len(numbers) < n {
		got, err := c.Take(fx.t.Context(), Want{Frames: n - len(numbers), Wait: time.Minute})
		if err != nil || len(got.List) == 0 {
			fx.t.Fatalf("%d of %d frames came: %v", len(numbers), n, err)
		}
		for _, f := range got.List {
			numbers, ids = append(numbers, uint64(fx.check(f))), append(ids, f.ID)
		}
		got.Release()
	}
	return numbers, ids
}

// put stores and announces frames as new writers do.
func (fx *fixture) put(source wire.SourceID, numbers ...int) {
	fx.t.Helper()
	for _, n := range numbers {
		fx.must(fx.storeFrame(fx.t.Context(), frame(source, n), time.Time{}, framewrite.Options{}))
	}
}

func (fx *fixture) storeFrame(ctx context.Context, f wire.FrameKey, taken time.Time, o framewrite.Options) error {
	w := framewrite.Write{Key: f, Sizes: []framewrite.Size{{Name: "8x8", Data: []byte("data " + f.String())}}, Count: 1, Time: taken, Announce: true}
	_, err := framewrite.Store(ctx, (*redismaster.Client)(fx.cluster), []framewrite.Write{w}, o)
	return err
}

// span returns the numbers from first to last.
func span(first, last int) (numbers []int) {
	for n := first; n <= last; n++ {
		numbers = append(numbers, n)
	}
	return numbers
}

func (fx *fixture) must(err error) {
	fx.t.Helper()
	if err != nil {
		fx.t.Fatal(err)
	}
}

// want takes and acknowledges frames, compares their numbers, and returns the first frame.
func (fx *fixture) want(c *Consumer, numbers ...int) (first wire.ConsumedFrame) {
	fx.t.Helper()
	for len(numbers) > 0 {
		var got *Frames
		testkit.Until(fx.t, fmt.Sprint("frame ", numbers[0]), func() (err error) {
			got, err = c.Take(fx.t.Context(), Want{Frames: min(len(numbers), 100), Wait: time.Second})
			if err == nil && len(got.List) == 0 {
				err = errors.New("none came")
			}
			return err
		})
		var ids []string
		for _, f := range got.List {
			if n := fx.check(f); n != numbers[0] {
				fx.t.Fatalf("got frame %d, want %d", n, numbers[0])
			}
			if first.ID == "" {
				first = f.ConsumedFrame
			}
			numbers, ids = numbers[1:], append(ids, f.ID)
		}
		got.Release()
		fx.must(c.End(fx.t.Context(), ids, nil))
	}
	return first
}

// check compares a frame's data with what was written, and returns its number.
func (fx *fixture) check(f Frame) int {
	key, size, _ := wire.ParseDataKey(f.Key)
	if want := map[string]string{"8x8": "data ", "64x48": "large "}[size] + key.String(); string(f.Data) != want {
		fx.t.Errorf("frame %s has %q, want %q", f.ID, f.Data, want)
	}
	return int(key.Number)
}

// await waits until the first source of a group satisfies ok.
func (fx *fixture) await(g wire.GroupName, desc string, ok func(groupstore.GroupSource) bool) {
	fx.t.Helper()
	testkit.Until(fx.t, desc, func() error {
		if s, err := clusterpool.Groups(fx.cluster).GroupState(fx.t.Context(), g); err != nil || len(s.Sources) == 0 || !ok(s.Sources[0]) {
			return fmt.Errorf("%+v, %v", s.Sources, err)
		}
		return nil
	})
}

// awaitKeys waits until n keys match a pattern.
func (fx *fixture) awaitKeys(pattern string, n int) {
	fx.t.Helper()
	testkit.Until(fx.t, fmt.Sprint(n, " keys like ", pattern), func() error {
		if keys, err := fx.rdb.Keys(fx.t.Context(), pattern).Result(); err != nil || len(keys) != n {
			return fmt.Errorf("%d keys: %q, %v", len(keys), keys[:min(len(keys), 9)], err)
		}
		return nil
	})
}

// event waits for an event of a kind.
func (fx *fixture) event(kind wire.GroupEventKind) (event wire.GroupEvent) {
	fx.t.Helper()
	testkit.Until(fx.t, string(kind), func() error {
		events, err := clusterpool.Groups(fx.cluster).GroupEvents(fx.t.Context())
		for _, event = range events {
			if event.Kind == kind {
				return nil
			}
		}
		return fmt.Errorf("%+v, %v", events, err)
	})
	return event
}
