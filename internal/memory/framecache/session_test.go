package framecache

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/tracking"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

type fixedMaster struct{ wire.Endpoint }

func (m fixedMaster) Master(context.Context, wire.ClusterName) (wire.Endpoint, string, error) {
	return m.Endpoint, "", nil
}

// Nothing pings this session, so only the request itself can confirm it.
func TestIdleSessionIsConfirmedBeforeUse(t *testing.T) {
	server, store := redistest.Start(t), newStore(t)
	tracker, err := tracking.Open(t.Context(), tracking.Config{Network: "tcp", Address: server.Addr(), Password: redistest.Password, Changed: func([]string) {}})
	if err != nil {
		t.Fatal(err)
	}
	defer tracker.Close()
	c := &cluster{store: store, name: "main"}
	c.session = &session{store: store, cluster: c, master: server.Endpoint, tracker: tracker, wake: make(chan struct{}, 1)}
	store.clusters[c.name] = c
	answersAfterRest := func() bool {
		c.lastRequest = time.Now().Add(-restAfter)
		if got := c.pingInterval(); got != restAfter {
			t.Fatalf("a resting session pings every %v, want %v", got, restAfter)
		}
		return store.session(c.name).canServe(t.Context(), query{})
	}
	testkit.Until(t, "the confirmation is too old", testkit.Holds(func() bool { return !c.session.canServe(t.Context(), query{}) }))

	store.cfg.Masters = fixedMaster{wire.Endpoint{Host: server.Host, Port: server.Port + 1}}
	if answersAfterRest() {
		t.Error("a session answers although the master changed during its rest")
	}
	store.cfg.Masters = fixedMaster{server.Endpoint}
	testkit.Until(t, "the session answers", testkit.Holds(answersAfterRest))
	if len(c.session.wake) == 0 {
		t.Error("the request has not restarted the pings")
	}
}

// lateSocket names a server's socket once known is set.
type lateSocket struct {
	server *redistest.Server
	known  atomic.Bool
}

func (m *lateSocket) Master(context.Context, wire.ClusterName) (wire.Endpoint, string, error) {
	if m.known.Load() {
		return m.server.Endpoint, m.server.Socket, nil
	}
	return m.server.Endpoint, "", nil
}

func TestSessionMovesToSocket(t *testing.T) {
	masters, store := &lateSocket{server: redistest.Start(t)}, newStore(t)
	store.cfg.Masters, store.cfg.Password = masters, redistest.Password
	testkit.Until(t, "a session runs over TCP", testkit.Holds(func() bool { return store.session("main") != nil }))
	masters.known.Store(true)
	admin := masters.server.Client()
	var moved *session
	testkit.Until(t, "a session runs over the socket", testkit.Holds(func() bool {
		moved = store.session("main")
		return moved != nil && moved.socket != "" && strings.Contains(admin.ClientList(t.Context()).Val(), masters.server.Socket)
	}))
	if err := moved.checkMaster(t.Context()); err != nil {
		t.Errorf("that session ends too: %v", err)
	}
}
