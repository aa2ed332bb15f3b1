package keeper

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups/assign"
	"github.com/framedb/framedb/internal/cameras/groups/plan"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/memory/framewrite"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/memory/metadata"
	"github.com/framedb/framedb/internal/memory/redismaster"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
	"github.com/framedb/framedb/internal/test/testkit/storetest"
	"github.com/framedb/framedb/raftstore/state"
)

func TestMain(m *testing.M) { testkit.RunAndCheckLeaks(m) }

// testSources are Sources whose only setting is the history.
type testSources map[wire.SourceID]struct{ history int }

func (s testSources) Len() int                     { return len(s) }
func (s testSources) All() iter.Seq[wire.SourceID] { return maps.Keys(s) }
func (s testSources) History(id wire.SourceID) int { return s[id].history }
func (testSources) MinRefCount(wire.SourceID) int  { return 0 }

func (s testSources) Has(id wire.SourceID) bool {
	_, ok := s[id]
	return ok
}

func frame(source wire.SourceID, n int) wire.FrameKey {
	return wire.NewFrameKey(source, 0, 1, uint64(n))
}

// fixture is a store and a cluster with a real Redis. It has no Hub: the tests make the calls of the API
// and of consumers themselves.
type fixture struct {
	t       *testing.T
	state   *storetest.Store
	rdb     *redis.Client
	cluster *frames.Cluster
	groups  groupstore.Store
	all     map[wire.ClusterName]groupstore.Store // shared by the fixtures of all clusters
}

// newFixture returns the cluster c1 on the node tag t1, with the given sources.
func newFixture(t *testing.T, sources ...wire.SourceID) *fixture {
	fx := &fixture{t: t, state: storetest.New(), all: map[wire.ClusterName]groupstore.Store{}}
	fx.do(state.RegisterNode{Node: wire.Node{Name: "n1", Tags: []wire.NodeTag{"t1"}}})

	fx = fx.addCluster("c1", "t1")
	for _, source := range sources {
		fx.do(mapping(source, "t1", "c1"))
	}

	return fx
}

// addCluster starts a further cluster, and returns a fixture that writes there.
func (fx fixture) addCluster(name wire.ClusterName, tag wire.NodeTag) *fixture {
	servers := redistest.StartCluster(fx.t, 1)
	fx.rdb = servers.Servers[0].Client()
	fx.cluster = frames.New(frames.Config{Password: redistest.Password, RetryFor: time.Minute}, name, servers.Members(name))
	fx.t.Cleanup(func() { fx.cluster.Close() })

	fx.groups = clusterpool.Groups(fx.cluster)
	fx.all[name] = fx.groups
	fx.do(state.CreateClusters{Names: []wire.ClusterName{name}, Spec: wire.ClusterSpec{NodeTag: tag, Replicas: 1, Quorum: 1}})

	return &fx
}

func mapping(source wire.SourceID, tag wire.NodeTag, cluster wire.ClusterName) state.Command {
	return state.CreateMapping{Source: source, NodeTag: tag, Cluster: cluster, Metadata: []byte(`{"groups":true,"ref_count":1}`)}
}

// permanentGroup creates the group g.
func permanentGroup(sources ...string) state.Command {
	return state.CreateGroup{CreateGroup: wire.CreateGroup{Name: "g", Sources: sources, KeepLast: 100}}
}

func (fx *fixture) must(err error) {
	fx.t.Helper()
	if err != nil {
		fx.t.Fatal(err)
	}
}

func (fx *fixture) do(commands ...state.Command) {
	fx.t.Helper()
	fx.state.Must(fx.t, commands...)
}

// request applies a command, and then creates the subscriptions to cam-1 and its stages, as the API does.
func (fx *fixture) request(cmd state.Command) {
	fx.t.Helper()
	fx.do(cmd)

	v := fx.state.View()
	var chain []wire.SourceID
	for _, m := range v.StagesOf("cam-1") {
		chain = append(chain, m.Source)
	}

	for name, p := range plan.Sources(v, append(slices.Compact(chain), "cam-1")...) {
		fx.must(fx.all[name].Subscribe(fx.t.Context(), p))
	}
}

// sourcesIn returns the sources that a view maps to the cluster.
func (fx *fixture) sourcesIn(v *state.View) Sources {
	sources := testSources{}
	for _, m := range v.MappingsTo(fx.cluster.Name()) {
		sources[m.Source] = struct{ history int }{metadata.Parse(m.Metadata).History}
	}

	return sources
}

// runKeeper runs a Keeper until the test ends.
func (fx *fixture) runKeeper() {
	k := Keeper{
		Cluster: fx.cluster,
		Sources: func() Sources { return fx.sourcesIn(fx.state.View()) },
		Store:   fx.state,
		Logger:  slog.New(slog.DiscardHandler),
	}

	var running sync.WaitGroup
	running.Go(func() { k.Run(fx.t.Context()) })
	fx.t.Cleanup(running.Wait)
}

// newReconciler returns a Reconciler that treats unmapped sources as gone for long.
func (fx *fixture) newReconciler(sumMetrics bool) *Reconciler {
	return NewReconciler(NewSubscriber(fx.cluster, fx.state, slog.New(slog.DiscardHandler)), sumMetrics, 0)
}

// reconcile runs a round that has read the view v, and stores its reports.
func (fx *fixture) reconcile(r *Reconciler, v *state.View) {
	fx.t.Helper()
	fx.must(r.Reconcile(fx.t.Context(), v, fx.sourcesIn(v)))

	_, err := r.subscriber.Report(fx.t.Context())
	fx.must(err)
}

// join adds a consumer on the node n1 to a group, and assigns the sources to it.
func (fx *fixture) join(group wire.GroupName, sources ...wire.SourceID) groupstore.Consumer {
	fx.t.Helper()
	info, err := json.Marshal(assign.Description{Node: "n1", Selection: assign.Selection{Sources: []string{"cam-*"}}})
	fx.must(err)

	c := groupstore.Consumer{Group: group, ID: rand.Text()}
	_, err = fx.groups.JoinGroup(fx.t.Context(), groupstore.Join{Consumer: c, KeepLast: 100, For: time.Hour, Info: info, Sources: sources})
	fx.must(err)
	fx.must(assign.Balance(fx.t.Context(), fx.cluster, group))

	return c
}

func (fx *fixture) leave(c groupstore.Consumer) {
	fx.t.Helper()
	_, err := fx.groups.LeaveGroup(fx.t.Context(), c)
	fx.must(err)
}

// want takes and acknowledges frames, compares their numbers, and returns the first frame.
func (fx *fixture) want(c groupstore.Consumer, numbers ...int) groupstore.Delivery {
	fx.t.Helper()
	var got []groupstore.Delivery
	for _, n := range numbers {
		var taken groupstore.Delivered
		testkit.Until(fx.t, fmt.Sprint("frame ", n), func() (err error) {
			taken, err = fx.groups.Deliver(fx.t.Context(), c, groupstore.Demand{Frames: 1, Most: 1})
			if err == nil && len(taken.List) == 0 {
				err = errors.New("none came")
			}
			return err
		})

		d := taken.List[0]
		if d.Frame.Number != uint64(n) || !slices.Contains(d.Sizes, "8x8") {
			fx.t.Fatalf("got frame %d with the sizes %q, want %d with 8x8", d.Frame.Number, d.Sizes, n)
		}
		got = append(got, d)

		_, err := fx.groups.Deliver(fx.t.Context(), c, groupstore.Demand{Most: 1, Done: []groupstore.Mark{d.Mark}})
		fx.must(err)
	}

	return got[0]
}

// write stores frames as the first FrameDB's writers do: they only set keys.
func (fx *fixture) write(source wire.SourceID, numbers ...int) {
	fx.t.Helper()
	for _, n := range numbers {
		f := frame(source, n)
		fx.must(fx.rdb.MSet(fx.t.Context(), f.Data("8x8"), "data", f.Data("64x48"), "large", f.Count(), 1).Err())
	}
}

// put stores and announces frames as new writers do.
func (fx *fixture) put(source wire.SourceID, numbers ...int) {
	fx.t.Helper()
	for _, n := range numbers {
		w := framewrite.Write{Key: frame(source, n), Sizes: []framewrite.Size{{Name: "8x8", Data: []byte("data")}}, Count: 1, Announce: true}
		_, err := framewrite.Store(fx.t.Context(), (*redismaster.Client)(fx.cluster), []framewrite.Write{w}, framewrite.Options{})
		fx.must(err)
	}
}

// awaitNoGroups waits until Redis has no group.
func (fx *fixture) awaitNoGroups() {
	fx.t.Helper()
	testkit.Until(fx.t, "the groups end", func() error {
		if keys, err := fx.rdb.Keys(fx.t.Context(), "framedb:group:*").Result(); err != nil || len(keys) > 0 {
			return fmt.Errorf("got %q, %v", keys, err)
		}
		return nil
	})
}
