package agent

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/raftstore/state"
)

func TestAPIPortOfANodeIsOpenAlthoughADeadOneHadItsAddress(t *testing.T) {
	t.Parallel()
	api := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer api.Close()

	a := newLeader(t)
	dead := wire.Node{Name: "dead", Address: api.Listener.Addr().String()}
	successor := wire.Node{Name: "successor", Address: dead.Address}
	for _, node := range []wire.Node{dead, successor} {
		_, err := a.store.Propose(t.Context(), "", state.RegisterNode{Node: node})
		agenttest.Must(t, err)
	}

	if !a.apiAnswers(t.Context(), &successor) {
		t.Error("got a blocked port, want an open one")
	}
	if a.apiResponds(t.Context(), &dead) {
		t.Error("got an answer for the dead node, want none")
	}
}
