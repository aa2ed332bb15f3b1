package agent

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"runtime/debug"
	"strconv"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/actors/memory"
	"github.com/framedb/framedb/actors/refcount"
	"github.com/framedb/framedb/agent/config"
	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/crashlog"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// panicEnv makes a test's agent log through a panicHandler.
const panicEnv = "FRAMEDB_TEST_PANIC"

// panicFile is the name of panicHandler's file in the data directory.
const panicFile = "panic-in"

// panicHandler injects a panic into the agent. If its file exists, the next goroutine that
// logs with the file's text in its stack removes the file and panics.
type panicHandler struct {
	slog.Handler
	file string
}

// runWithPanics is Run with a panicHandler, and with a sweeper that logs often.
func runWithPanics(ctx context.Context, cfg config.Config, log *slog.Logger, onReady func(config.Config)) error {
	config.ExtraOf(&cfg).Timing = memory.DefaultTiming()
	config.ExtraOf(&cfg).Timing.Sweep = time.Second
	return Run(ctx, cfg, slog.New(panicHandler{log.Handler(), filepath.Join(cfg.DataDir, panicFile)}), onReady)
}

func (h panicHandler) Handle(ctx context.Context, r slog.Record) error {
	if function, _ := os.ReadFile(h.file); len(function) > 0 && bytes.Contains(debug.Stack(), function) && os.Remove(h.file) == nil {
		panic(agenttest.Injected + string(function))
	}
	return h.Handler.Handle(ctx, r)
}

func (h panicHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return panicHandler{h.Handler.WithAttrs(attrs), h.file}
}

// feed is a source whose frames are ingested and read by a consumer group.
type feed struct {
	t        *testing.T
	source   wire.SourceID
	ingestAt *client.Client
	consumer *client.Consumer
	sent     uint64 // frames 1 to sent were acknowledged
	received uint64
	repeated int // redeliveries
}

// newFeed creates a cluster with one member on the tag, and maps the source to it.
func newFeed(t *testing.T, db *client.FrameDB, source wire.SourceID, cluster wire.ClusterName, tag wire.NodeTag) *feed {
	t.Helper()
	f := &feed{t: t, source: source, ingestAt: db.Client()}
	_, err := db.Client().CreateCluster(t.Context(), wire.CreateCluster{Name: cluster, ClusterSpec: wire.ClusterSpec{NodeTag: tag, Replicas: 1, Quorum: 1}}, testkit.PollTimeout)
	if err == nil {
		_, err = db.Client().CreateMapping(t.Context(), source, wire.CreateMapping{NodeTag: tag, Cluster: cluster, Metadata: []byte(`{"groups":true,"ref_count":1}`)})
	}
	if err != nil {
		t.Fatal(err)
	}
	testkit.Until(t, "a consumer connects", func() (err error) {
		f.consumer, err = db.Consume(t.Context(), client.Consume{Sources: []string{string(source)}, Group: wire.GroupName(source), KeepLast: 10_000})
		return err
	})
	t.Cleanup(func() { f.consumer.Close() })
	return f
}

func (f *feed) next() (wire.FrameKey, []byte) {
	f.sent++
	key := wire.NewFrameKey(f.source, 0, 0, f.sent)
	return key, []byte(key.String())
}

func (f *feed) ingest() {
	f.t.Helper()
	key, data := f.next()
	results, err := f.ingestAt.Ingest(f.t.Context(), f.source, []ingest.Frame{{Key: key, Sizes: []ingest.Size{{Name: "8x8", Data: data}}}}, client.IngestOptions{})
	if err != nil || results[0].Error != nil {
		f.t.Fatalf("ingest %v: %+v, %v", key, results, err)
	}
}

// receiveAll requires that the frames that were sent arrive, in order.
func (f *feed) receiveAll() {
	f.t.Helper()
	ctx, cancel := context.WithTimeout(f.t.Context(), testkit.PollTimeout)
	defer cancel()
	for f.received < f.sent {
		batch, err := f.consumer.Take(ctx, 100)
		if err != nil {
			f.t.Fatalf("%s: %d of %d frames arrived: %v", f.source, f.received, f.sent, err)
		}
		for _, frame := range batch {
			key, _, _ := wire.ParseDataKey(frame.Key)
			switch {
			case string(frame.Data) != key.String() || key.Number > f.received+1:
				f.t.Fatalf("after frame %d came %s with %q", f.received, frame.Key, frame.Data)
			case key.Number <= f.received:
				f.repeated++
			default:
				f.received++
			}
		}
	}
}

// Each part of cluster c1 panics once while frames are ingested into c1 and c2.
func TestPanicsAreContained(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	p := agenttest.New(t, agenttest.DebugLog, panicEnv+"=1")
	p.Binary = os.Args[0] // only this binary has runWithPanics
	p.StartReady()
	db := p.Open()
	hit, spared := newFeed(t, db, "cam-1", "c1", "node-1"), newFeed(t, db, "cam-2", "c2", "node-1")
	members, err := db.Client().Instances(t.Context(), client.InstanceQuery{Cluster: "c1"})
	if err != nil {
		t.Fatal(err)
	}
	rdb := redis.NewClient(&redis.Options{Addr: net.JoinHostPort(members[0].Host, strconv.Itoa(members[0].Port)), Password: p.Password(), ReadTimeout: testkit.PollTimeout})
	defer rdb.Close()
	both := func(step func(*feed)) { step(hit); step(spared) }
	both((*feed).ingest)
	both((*feed).receiveAll)

	// A part logs when its connection to Redis breaks, or when Redis refuses its write.
	disconnect := func() {
		for _, kind := range []string{"normal", "pubsub"} {
			if err := rdb.ClientKillByFilter(t.Context(), "TYPE", kind).Err(); err != nil {
				t.Fatal(err)
			}
		}
	}
	requireReplicas := func(n string) {
		if err := rdb.ConfigSet(t.Context(), "min-replicas-to-write", n).Err(); err != nil {
			t.Fatal(err)
		}
	}
	refuseWrite := func() {
		requireReplicas("1")
		hit.ingest()
		requireReplicas("0")
	}
	refuseRenewal := func() { // a broken connection would show only if it met one of the consumer's calls
		requireReplicas("1")
		defer requireReplicas("0")
		testkit.Until(t, "the consumer is renewed", testkit.Holds(func() bool {
			_, err := os.Stat(filepath.Join(p.Dir, panicFile))
			return errors.Is(err, os.ErrNotExist)
		}))
	}
	view := func() {
		reader := p.Open()
		defer reader.Close()
		if v, err := reader.ViewFrames(t.Context(), "cam-1", []string{wire.NewFrameKey("cam-1", 0, 0, hit.sent).Data("8x8")}, client.ViewOptions{}); err != nil {
			t.Errorf("a reader does not fall back to Redis: %v", err)
		} else {
			v.Release()
		}
	}
	for _, c := range []struct {
		part     crashlog.Part
		function string
		trigger  func()
		status   string
	}{
		{crashlog.Sweeper, "sweep.(*Sweeper)", func() {}, "the sweeper actor of cluster c"}, // of either cluster
		{crashlog.Watch, "memory.(*watch)", disconnect, "the watch actor of cluster c1 crashed on node"},
		{crashlog.Counter, "refcount.(*Service)", disconnect, "the counter actor of cluster c1 crashed on node"},
		{crashlog.Keeper, "keeper.(*announcer)", disconnect, "the keeper actor of cluster c1 crashed on node"},
		{crashlog.Ingest, "ingest.(*Memory).Store", refuseWrite, "the ingest actor of cluster c1 crashed on node"},
		{crashlog.SharedMemory, "framecache.(*Server).serve", view, "a shared-memory connection crashed on node"},
		{crashlog.Consumer, "groups.(*Consumer)", refuseRenewal, "a consumer's connection crashed on node"},
	} {
		file := filepath.Join(p.Dir, panicFile)
		if err := os.WriteFile(file, []byte(c.function), 0o600); err != nil {
			t.Fatal(err)
		}
		testkit.Until(t, "a panic in "+c.function, testkit.Holds(func() bool {
			c.trigger()
			both((*feed).ingest)
			if c.part == crashlog.Consumer {
				hit.receiveAll()
			}
			_, err := os.Stat(file)
			return errors.Is(err, os.ErrNotExist)
		}))
		both((*feed).ingest)
		both((*feed).receiveAll)
		testkit.Until(t, "the crash is reported", func() error {
			out, _ := p.RunStatus()
			return errors.Join(agenttest.ContainsAll(out, c.status, agenttest.Injected+c.function), agenttest.ContainsAll(p.Metrics(), fmt.Sprintf("framedb_panics_total{part=%q} 1\n", c.part)))
		})
		// Every consumer asks all clusters for its group, so either one may be the one that crashes.
		if c.part != crashlog.Consumer && spared.repeated > 0 {
			t.Errorf("after the crash of the %s, %d frames of the second cluster came twice", c.part, spared.repeated)
		}
	}
	if restarts := p.Metric("framedb_actor_restarts_total"); restarts != "5" {
		t.Errorf("%s actors were restarted, want 5", restarts)
	}

	// The keeper announces a plain writer's frame, and the counter works off its queue.
	key, data := hit.next()
	other := wire.NewFrameKey("plain", 0, 0, 1)
	decrement := fmt.Sprintf(`{"decrements":[{"key":%q,"by":1}]}`, other.Count())
	if err := errors.Join(rdb.MSet(t.Context(), key.Count(), 1, key.Data("8x8"), data, other.Count(), 2).Err(), rdb.LPush(t.Context(), refcount.ListKey, decrement).Err()); err != nil {
		t.Fatal(err)
	}
	hit.receiveAll()
	testkit.Until(t, "the decrement is applied", testkit.Holds(func() bool { return rdb.Get(t.Context(), other.Count()).Val() == "1" }))
	p.MustStop()
}

func TestIngestedFramesArriveWhileOwnerIsDown(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	s := agenttest.NewDeployment(t, 3)
	for i, p := range s.Agents {
		p.Env = []string{fmt.Sprintf("FRAMEDB_NODE_TAG=tag-%d", i+1)}
	}
	s.StartReady()
	f := newFeed(t, s.Agents[1].Open(), "cam-1", "c1", "tag-1")
	f.ingest()
	f.receiveAll()
	s.Agents[0].Kill() // its Redis keeps running, and no other node has the tag
	for range 20 {
		f.ingest()
	}
	f.receiveAll()
}
