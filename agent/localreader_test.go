package agent

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/framedb/framedb/agent/config"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/cluster"
	"github.com/framedb/framedb/internal/lib/feature"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/raftstore/state"
)

func TestWaitForUnreachableNodeIsBounded(t *testing.T) {
	o := outages{byNode: map[wire.NodeName]readOutage{}}
	at := func(second int) time.Time { return time.Unix(int64(second), 0) }
	for _, step := range []struct {
		begin, end int
		failed     bool
		want       string
	}{
		{0, 2, true, "waits"}, {3, 5, true, "waits"}, {8, 10, true, "gives up"}, {17, 17, false, "skips"}, {18, 18, true, "loses"},
		{18, 18, false, "waits"}, {30, 30, true, "waits"}, {3600, 3600, true, "waits"},
	} {
		got := "skips"
		if !o.skips("n", at(step.begin)) {
			long, isNew := o.note("n", step.failed, at(step.begin), at(step.end))
			got = map[[2]bool]string{{}: "waits", {true, true}: "gives up", {true, false}: "loses"}[[2]bool{long, isNew}]
		}
		if got != step.want || o.skips("other", at(step.begin)) {
			t.Errorf("%+v: the consumer %s", step, got)
		}
	}
}

func TestLocalReaderDoesNotAskItself(t *testing.T) {
	r := localReader{agent: &agent{cfg: config.Config{Listen: "127.0.0.1:5000"}}}
	_, err := r.fetch(t.Context(), &wire.Node{Name: "other", Address: "127.0.0.1:5000"}, "id", "cam?0?0__1__8x8")
	if !errors.Is(err, wire.ErrUnavailable) || !strings.Contains(err.Error(), "listen") {
		t.Errorf("got %v", err)
	}
}

func TestLocalReaderAsksAHolderThatGossipMissesUntilItFails(t *testing.T) {
	t.Parallel()
	var requests atomic.Int32
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if requests.Add(1) == 3 {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		io.WriteString(w, "pixels")
	}))
	defer api.Close()

	a := newLeader(t)
	_, err := a.store.Propose(t.Context(), "", state.RegisterNode{Node: wire.Node{Name: "holder", Address: api.Listener.Addr().String()}})
	agenttest.Must(t, err)
	awaitHolder := func(isAlive bool) {
		testkit.Until(t, "gossip knows the holder's state", testkit.Holds(func() bool {
			return slices.ContainsFunc(a.gossip.Members(), func(m cluster.Member) bool { return m.Name == "holder" && m.Alive == isAlive })
		}))
	}
	holder := gossipAs(t, "holder", feature.Latest, "127.0.0.1:0", a.gossip.Addr())
	awaitHolder(true)
	agenttest.Must(t, holder.Leave(t.Context()))
	awaitHolder(false)

	reader := newLocalReader(a)
	defer reader.peerClient.CloseIdleConnections()
	wantRead := func(want string, wantErr error, wantRequests int32) {
		t.Helper()
		data, _, err := reader.readForConsumer(t.Context(), "holder", "id", "cam?0?0__1__8x8")
		if string(data) != want || !errors.Is(err, wantErr) || requests.Load() != wantRequests {
			t.Fatalf("got %q and %v after %d requests, want %q and %v after %d", data, err, requests.Load(), want, wantErr, wantRequests)
		}
	}

	wantRead("pixels", nil, 1)

	left, leave := context.WithCancel(t.Context())
	leave()
	if _, _, err := reader.readForConsumer(left, "holder", "id", "cam?0?0__1__8x8"); !errors.Is(err, wire.ErrUnavailable) {
		t.Fatalf("a consumer that has left got %v, want %v", err, wire.ErrUnavailable)
	}
	wantRead("pixels", nil, 2) // that was no failure of the holder
	wantRead("", wire.ErrNotFound, 3)
	wantRead("", wire.ErrNotFound, 3)

	for range missedAnswers {
		a.missed.note(map[wire.NodeName]bool{"holder": true})
	}
	wantRead("pixels", nil, 4)

	a.missed.note(nil) // its success counts for the next time that gossip misses it
	wantRead("pixels", nil, 5)
}
