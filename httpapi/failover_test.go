package httpapi_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
	"github.com/framedb/framedb/raftstore/state"
)

// ownedBy returns the API of a second agent. n1 owns all clusters and is served by there.
func ownedBy(t *testing.T, handler http.Handler) *api {
	t.Helper()
	server := proctest.Serve(t, handler)
	a := newAPI(t, func(c *httpapi.Config) { c.Node = "n9" }).populate()
	a.store.must(t, state.RegisterNode{Node: wire.Node{Name: "n1", Address: strings.TrimPrefix(server.URL, "http://"), Tags: []wire.NodeTag{"node-1"}, Version: "v1.2.3"}})
	return a
}

func TestFailoverIsForwardedToOwner(t *testing.T) {
	t.Parallel()
	owner := newAPI(t).populate()
	a := ownedBy(t, owner.server.Handler())
	a.post("/v1/clusters/alpha/failover", `{"to":"alpha-redis-node-1"}`).want(t, 200)
	a.post("/v1/clusters/alpha/failover", `{}`).want(t, 200)
	if got := owner.actors.masters; !slices.Equal(got, []wire.FrameDBID{"alpha-redis-node-1", ""}) || len(a.actors.masters) > 0 {
		t.Errorf("the owner was asked for %q, this agent for %q", got, a.actors.masters)
	}
	owner.actors.err = wire.InField("to", wire.Errorf(wire.CodeConflict, "it is not in sync"))
	if r := a.post("/v1/clusters/alpha/failover", `{"to":"alpha-redis-node-1"}`); !strings.Contains(r.body, "it is not in sync") {
		t.Errorf("the owner's reason is lost: %s", r.body)
	} else {
		r.refused(t, wire.CodeConflict, "to")
	}
	for _, at := range []*api{a, owner} {
		r := at.post("/v1/clusters/alpha/failover?wait=50ms", `{"to":"never"}`)
		r.refused(t, wire.CodeTimeout, "")
	}
}
