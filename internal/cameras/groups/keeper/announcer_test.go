package keeper

import (
	"context"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

func TestAnnouncerKeepsSubscriptionWhenSocketIsFound(t *testing.T) {
	t.Parallel()
	servers := redistest.StartCluster(t, 1)
	members := servers.Members("c1")
	members[0].Socket = ""
	a := &announcer{cluster: frames.New(frames.Config{Password: redistest.Password}, "c1", members)}
	defer a.cluster.Close()
	rdb, err := a.cluster.Redis(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	a.cluster.SetMembers(servers.Members("c1"))
	testkit.Until(t, "the socket is used", testkit.Holds(func() bool {
		_, socket, _ := a.cluster.Master(t.Context())
		return socket != ""
	}))
	if !a.isMaster(t.Context(), rdb) {
		t.Error("the move to the socket counts as a failover")
	}
	servers.Servers[0].Kill()
	servers.Servers[0].Restart()
	if a.isMaster(t.Context(), rdb) {
		t.Error("a restart goes unnoticed")
	}
}

// announcerFixture is an announcer of cam-1, whose steps the test calls itself.
type announcerFixture struct {
	*announcer
	t         *testing.T
	rdb       *redis.Client
	pubsub    *redis.PubSub
	messages  <-chan any
	attempts  int
	announced int
}

func newAnnouncerFixture(t *testing.T) *announcerFixture {
	servers := redistest.StartCluster(t, 1)
	fx := &announcerFixture{t: t, rdb: servers.Servers[0].Client()}
	fx.pubsub = fx.rdb.Subscribe(t.Context(), setEventChannel, groupstore.AnnouncedChannel)
	t.Cleanup(func() { fx.pubsub.Close() })
	fx.messages = fx.pubsub.ChannelWithSubscriptions()
	<-fx.messages
	<-fx.messages

	sources := func() Sources { return testSources{"cam-1": {}} }
	fx.announcer = &announcer{
		cluster: frames.New(frames.Config{Password: redistest.Password}, "c1", servers.Members("c1")),
		sources: sources, assembled: newAssembler(sources),
		subscribe: func(context.Context) error { return nil },
		count: func(n int) {
			fx.attempts++
			fx.announced += n
		},
	}
	t.Cleanup(func() { fx.cluster.Close() })
	return fx
}

func (fx *announcerFixture) must(err error) {
	fx.t.Helper()
	if err != nil {
		fx.t.Fatal(err)
	}
}

func TestAnnouncerTriesAFrameOnceIfItsTimerFiresWithinATransaction(t *testing.T) {
	t.Parallel()
	ctx, fx, f := t.Context(), newAnnouncerFixture(t), frame("cam-1", 1)
	_, err := enableNotifications(ctx, fx.rdb)
	fx.must(err)
	fx.assembled.noteSize("cam-1", "8x8")

	fx.must(fx.rdb.MSet(ctx, f.Count(), 1, f.Data("8x8"), "data").Err())
	fx.assembled.add(nil, (<-fx.messages).(*redis.Message).Payload, time.Now())
	fx.must(fx.announceOverdue(ctx, time.Now(), fx.pubsub, fx.messages))
	fx.must(fx.verify(ctx, fx.rdb, fx.pubsub, fx.messages)) // handles the remaining notifications

	if fx.attempts != 1 {
		t.Errorf("got %d attempts to announce one frame, want 1", fx.attempts)
	}
}

func TestAnnouncerFindsAFrameWhoseCountFollowsTheScan(t *testing.T) {
	t.Parallel()
	ctx, fx, f := t.Context(), newAnnouncerFixture(t), frame("cam-1", 1)
	fx.must(fx.rdb.Set(ctx, f.Data("8x8"), "data", 0).Err()) // notifications are off
	fx.must(fx.catchUp(ctx, fx.pubsub, fx.messages))

	fx.must(fx.rdb.Set(ctx, f.Count(), 1, 0).Err())
	fx.assembled.add(nil, f.Count(), time.Now())
	fx.must(fx.announceOverdue(ctx, time.Now().Add(time.Minute), fx.pubsub, fx.messages))

	if fx.announced != 1 {
		t.Errorf("got %d announced frames, want 1", fx.announced)
	}
}
