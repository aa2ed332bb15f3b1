package keeper

import (
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/internal/groupstore"
	"github.com/framedb/framedb/internal/testkit/polltest"
	"github.com/framedb/framedb/internal/testkit/redistest"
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
	polltest.Until(t, "the socket is used", polltest.Holds(func() bool {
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

func TestAnnouncerTriesAFrameOnceIfItsTimerFiresWithinATransaction(t *testing.T) {
	t.Parallel()
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx, servers := t.Context(), redistest.StartCluster(t, 1)
	rdb := servers.Servers[0].Client()
	must(enableNotifications(ctx, rdb))
	pubsub := rdb.Subscribe(ctx, setEventChannel, groupstore.AnnouncedChannel)
	defer pubsub.Close()
	messages := pubsub.ChannelWithSubscriptions()
	<-messages
	<-messages

	attempts := 0
	sources := func() Sources { return testSources{"cam-1": {}} }
	a := &announcer{
		cluster: frames.New(frames.Config{Password: redistest.Password}, "c1", servers.Members("c1")),
		sources: sources, assembled: newAssembler(sources), count: func(int) { attempts++ },
	}
	defer a.cluster.Close()
	a.assembled.noteSize("cam-1", "8x8")

	f := frame("cam-1", 1)
	must(rdb.MSet(ctx, f.Count(), 1, f.Data("8x8"), "data").Result())
	a.assembled.add(nil, (<-messages).(*redis.Message).Payload, time.Now())
	must(nil, a.announceOverdue(ctx, time.Now(), pubsub, messages))
	must(nil, a.verify(ctx, rdb, pubsub, messages)) // handles the remaining notifications

	if attempts != 1 {
		t.Errorf("got %d attempts to announce one frame, want 1", attempts)
	}
}
