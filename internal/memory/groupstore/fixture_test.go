package groupstore_test

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/framewrite"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/memory/redismaster"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

func TestMain(m *testing.M) {
	redis.SetLogger(quietLogger{}) // go-redis logs every failed dial
	testkit.RunAndCheckLeaks(m)
}

type quietLogger struct{}

func (quietLogger) Printf(context.Context, string, ...any) {}

const (
	source      = wire.SourceID("cam-1")
	otherSource = wire.SourceID("cam-2")
	stageSource = wire.SourceID("stage.cam-1") // where the group "stage" forwards the frames of source
)

// cluster is the groups on a real Redis, with a client for its frames.
type cluster struct {
	groupstore.Store
	frames *frames.Cluster
}

// single starts a Redis without replicas and returns a plain client and a cluster for it.
func single(t testing.TB) (*redis.Client, *cluster) {
	t.Helper()
	server := redistest.Start(t)
	// A Sentinel with a wrong password reports its configured master, and runs no commands there.
	sentry := redistest.StartSentinel(t, server.Endpoint, 1, "wrong")
	member := wire.Instance{ID: "c1-redis-node-0", Cluster: "c1", Host: server.Host, Port: server.Port, SentinelPort: sentry.Port}

	c := frames.New(frames.Config{Password: redistest.Password, RetryFor: time.Minute}, "c1", []wire.Instance{member})
	t.Cleanup(func() { must(t, c.Close()) })
	return server.Client(), &cluster{Store: groupstore.On((*redismaster.Client)(c)), frames: c}
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func key(n int) wire.FrameKey { return keyOf(source, n) }

func keyOf(source wire.SourceID, n int) wire.FrameKey {
	return wire.NewFrameKey(source, 1, 2, uint64(n))
}

// putFrame stores frame n with a count, in the sizes. It does not announce the frame.
func putFrame(t testing.TB, c *cluster, n int, count string, sizes ...string) {
	t.Helper()
	pairs := []frames.Pair{{Key: key(n).Count(), Value: []byte(count)}}
	for _, s := range sizes {
		pairs = append(pairs, frames.Pair{Key: key(n).Data(s), Value: []byte("data")})
	}
	must(t, c.frames.Put(t.Context(), pairs, frames.PutOptions{}))
}

// write stores and announces frames as writers do, in the size 8x8 and with one reference for the groups.
func write(t testing.TB, c *cluster, source wire.SourceID, numbers ...int) {
	t.Helper()
	for _, n := range numbers {
		sizes := []framewrite.Size{{Name: "8x8", Data: []byte("data")}}
		w := framewrite.Write{Key: keyOf(source, n), Sizes: sizes, Count: 1, Announce: true}
		_, err := framewrite.Store(t.Context(), (*redismaster.Client)(c.frames), []framewrite.Write{w}, framewrite.Options{})
		must(t, err)
	}
}

// join makes a consumer of a group of the source.
func join(t testing.TB, c *cluster, group, id string, keep int) groupstore.Consumer {
	t.Helper()
	m := groupstore.Consumer{Group: wire.GroupName(group), ID: id}
	if _, err := c.JoinGroup(t.Context(), groupstore.Join{Consumer: m, KeepLast: keep, For: time.Hour, Sources: []wire.SourceID{source}}); err != nil {
		t.Fatalf("JoinGroup: %v", err)
	}
	assign(t, c, m.Group, id)
	return m
}

// consume makes a consumer that names the sources and has a session. If it is the group's only one, it
// owns them.
func consume(t testing.TB, c *cluster, group wire.GroupName, id string, keep int, sources ...wire.SourceID) groupstore.Consumer {
	t.Helper()
	m := groupstore.Consumer{Group: group, ID: id, Session: rand.Text()}
	info, err := json.Marshal(map[string]any{"session": m.Session, "sources": sources})
	must(t, err)

	_, err = c.JoinGroup(t.Context(), groupstore.Join{Consumer: m, KeepLast: keep, For: time.Hour, Info: info, Sources: sources})
	must(t, err)
	_, err = c.ClaimSources(t.Context(), m, sources)
	must(t, err)
	return m
}

func leave(t testing.TB, c *cluster, m groupstore.Consumer) {
	t.Helper()
	_, err := c.LeaveGroup(t.Context(), m)
	must(t, err)
}

// beginStay maps a source to the cluster at a Raft index, with a history of one frame.
func beginStay(t testing.TB, c *cluster, source wire.SourceID, index uint64) {
	t.Helper()
	p := groupstore.Plan{Index: index, Sources: []groupstore.SourcePlan{{Source: source, Stay: index, History: 1}}}
	must(t, c.Subscribe(t.Context(), p))
}

func stateOf(t testing.TB, c *cluster, group wire.GroupName) groupstore.GroupState {
	t.Helper()
	state, err := c.GroupState(t.Context(), group)
	must(t, err)
	return state
}

// assign makes a consumer the owner of the source.
func assign(t testing.TB, c *cluster, group wire.GroupName, id string) {
	t.Helper()
	state, err := c.GroupState(t.Context(), group)
	if err != nil {
		t.Fatal(err)
	}
	if ok, err := c.AssignSources(t.Context(), group, state.Generation, map[wire.SourceID]string{source: id}); err != nil || !ok {
		t.Fatalf("AssignSources: %v, %v", ok, err)
	}
}

// announce writes and announces frames with one reference for the groups, plus own more.
func announce(t testing.TB, c *cluster, own int, numbers ...int) {
	t.Helper()
	for _, n := range numbers {
		putFrame(t, c, n, fmt.Sprint(own+1), "8x8", "4x4")
		if done, err := c.Announce(t.Context(), []groupstore.Announcement{{Frame: key(n), Sizes: []string{"8x8", "4x4"}, Meta: []byte(`{"a b":1}`)}}); err != nil || done != 1 {
			t.Fatalf("Announce: %d, %v", done, err)
		}
	}
}

func take(t testing.TB, c *cluster, m groupstore.Consumer, n int) []groupstore.Delivery {
	t.Helper()
	got, err := c.Deliver(t.Context(), m, groupstore.Demand{Frames: n, Most: 64})
	if err != nil {
		t.Fatalf("Deliver: %v", err)
	}
	return got.List
}

func acknowledge(t testing.TB, c *cluster, m groupstore.Consumer, marks []groupstore.Mark) {
	t.Helper()
	if n, err := c.EndFrames(t.Context(), m, groupstore.Acknowledged, marks); err != nil || n != len(marks) {
		t.Errorf("EndFrames of %d: %d, %v", len(marks), n, err)
	}
}

func returnFrames(t testing.TB, c *cluster, m groupstore.Consumer, ret groupstore.Return, marks ...groupstore.Mark) {
	t.Helper()
	if n, err := c.ReturnFrames(t.Context(), m, marks, ret); err != nil || n != len(marks) {
		t.Fatalf("ReturnFrames: got %d, %v, want %d", n, err, len(marks))
	}
}

// listen subscribes to a channel, and returns a function that waits for its next message.
func listen(t testing.TB, rdb *redis.Client, channel string) (next func() string) {
	t.Helper()
	pubsub := rdb.Subscribe(t.Context(), channel)
	t.Cleanup(func() { pubsub.Close() })
	_, err := pubsub.Receive(t.Context()) // the confirmation
	must(t, err)

	return func() string {
		t.Helper()
		received, err := pubsub.ReceiveTimeout(t.Context(), testkit.PollTimeout)
		must(t, err)
		return received.(*redis.Message).Payload
	}
}

func mustDecrement(t testing.TB, c *cluster, token string, batch ...wire.Decrement) {
	t.Helper()
	_, err := c.frames.Decrement(t.Context(), wire.RequestID(token), batch)
	must(t, err)
}

func drop(n int, by int64, sizes ...string) wire.Decrement {
	return wire.Decrement{Key: key(n).Count(), By: by, Sizes: sizes}
}

// maxStay is higher than the index of any stay.
const maxStay = 1 << 53
