package keeper

import (
	"testing"

	"github.com/framedb/framedb/client/frames"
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
