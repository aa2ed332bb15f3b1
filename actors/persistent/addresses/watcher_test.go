package addresses

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/sqlconn"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
	"github.com/framedb/framedb/internal/test/testkit/storetest"
	"github.com/framedb/framedb/raftstore/state"
)

// awaitProbe probes until the node is as wanted, because a probe may time out on a busy machine.
func awaitProbe(t *testing.T, want node) {
	t.Helper()
	testkit.Until(t, "the probe finds "+want.problem, testkit.Holds(func() bool {
		return probe(t.Context(), node{address: want.address}, sqlconn.Login{User: "root", Database: "framedb"}) == want
	}))
}

func TestProbeNamesTheProblem(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	db := mysqltest.Start(t)
	awaitProbe(t, node{address: db.Address(), isStandalone: true, lacksTables: true})

	db.Exec("CREATE TABLE framedb.framedb_objects (k INT PRIMARY KEY)")
	awaitProbe(t, node{address: db.Address(), isStandalone: true})

	db.Exec("SET GLOBAL read_only = ON")
	awaitProbe(t, node{address: db.Address(), isStandalone: true, problem: "it is read-only", failures: 1})

	awaitProbe(t, node{address: proctest.Unreachable(t), problem: "it refuses connections", failures: 1})
	awaitProbe(t, node{address: proctest.Listen(t).Addr().String(), problem: "it does not answer", failures: 1})
}

func TestLeaderChoosesOnlyForADeadOwner(t *testing.T) {
	t.Parallel()
	dead, live := proctest.Unreachable(t), mysqltest.Start(t).Address()
	store := storetest.New()
	store.Must(t,
		state.RegisterNode{Node: wire.Node{Name: "owner", Tags: []wire.NodeTag{"site"}}},
		state.CreateStorage{ID: "corpus", Spec: wire.StorageSpec{NodeTag: "site", External: &wire.ExternalStorage{Address: dead, Fallbacks: live}}},
		state.AssignOwner{Item: state.Item{Storage: "corpus"}, Owner: "owner"},
		state.ChooseAddress{ID: "corpus", Generation: 1, Address: dead})

	ownerLives := true
	leader := &Watcher{Node: "leader", Store: store, Logger: slog.New(slog.DiscardHandler),
		IsLeader: func() bool { return true }, IsAlive: func(wire.NodeName) bool { return ownerLives }}
	var nodes []node
	check := func() (active string) {
		row, _ := store.View().Persistent("corpus")
		nodes = leader.check(t.Context(), row, nodes)
		row, _ = store.View().Persistent("corpus")
		return strings.TrimPrefix(row.Status.URL, "mysql://")
	}

	for range downAfter + 1 {
		if got := check(); got != dead {
			t.Fatalf("got %s while the owner lives, want %s", got, dead)
		}
	}

	ownerLives = false
	testkit.Until(t, "the leader chooses", testkit.Holds(func() bool { return check() == live }))
}
