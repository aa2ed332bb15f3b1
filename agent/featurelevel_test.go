package agent

import (
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/cluster"
	"github.com/framedb/framedb/internal/feature"
	"github.com/framedb/framedb/internal/testkit/agenttest"
	"github.com/framedb/framedb/internal/testkit/polltest"
	"github.com/framedb/framedb/internal/testkit/tiertest"
	"github.com/framedb/framedb/raftstore"
	"github.com/framedb/framedb/raftstore/state"
)

// gossipAs lets a node gossip a feature level, as an agent of another version does.
func gossipAs(t *testing.T, node wire.NodeName, level feature.Level, bind string, join ...string) *cluster.Cluster {
	t.Helper()
	gossip, err := cluster.Open(cluster.Config{Node: node, Label: "framedb", Bind: bind, Join: join, Meta: cluster.Meta{Fields: int(level)}})
	agenttest.Must(t, err)
	t.Cleanup(func() { gossip.Close() })

	return gossip
}

// newLeader returns an agent that has only its store and gossip.
func newLeader(t *testing.T) *agent {
	t.Helper()
	store, err := raftstore.Open(raftstore.Config{Node: "n1", Dir: t.TempDir(), Label: "framedb", Bind: "127.0.0.1:0", Expect: 1})
	agenttest.Must(t, err)
	t.Cleanup(func() { store.Close() })
	polltest.Until(t, "the agent leads", func() error { return store.CatchUp(t.Context()) })

	return &agent{node: "n1", log: slog.New(slog.DiscardHandler), store: store, gossip: gossipAs(t, "n1", feature.Latest, "127.0.0.1:0")}
}

func TestFeatureWaitsForAnAgentThatIsDownUntilItsLevelIsRecorded(t *testing.T) {
	t.Parallel()
	a := newLeader(t)
	_, err := a.store.Propose(t.Context(), "", state.RegisterNode{Node: wire.Node{Name: "down"}})
	agenttest.Must(t, err)

	if got := a.features()(feature.Fleet); !slices.Equal(got, []wire.NodeName{"down"}) {
		t.Errorf("got %v, want the agent that is down", got)
	}
	if recordFeatureLevel(t.Context(), a) {
		t.Error("got the level recorded, want it to wait for the agent that is down")
	}

	_, err = a.store.Propose(t.Context(), "", state.RecordFeatureLevel{Level: int(feature.Fleet)})
	agenttest.Must(t, err)
	if got := a.features()(feature.Fleet); len(got) > 0 {
		t.Errorf("got %v at a recorded level, want no agent", got)
	}
}

func TestFeatureLevelIsNotRecordedWhileAnOlderAgentJoins(t *testing.T) {
	t.Parallel()
	a := newLeader(t)
	gossipAs(t, "joining", feature.Latest-1, "127.0.0.1:0", a.gossip.Addr())
	polltest.Until(t, "gossip sees both agents", polltest.Holds(func() bool { return len(a.gossip.Members()) == 2 }))

	if recordFeatureLevel(t.Context(), a) {
		t.Error("got the level recorded, want it to wait for the older agent")
	}
}

func TestFeaturesOfTheAPIAndOfGroupsWaitForAnOlderAgent(t *testing.T) {
	tiertest.Slow(t)
	t.Parallel()
	d := agenttest.NewDeployment(t, 1, "FRAMEDB_MAX_VOTERS=1")
	current, older := d.Agents[0], d.Add("n2")
	d.StartReady()
	older.MustStop()
	gossipAs(t, older.Name, feature.Groups-1, older.Gossip(), current.Gossip())

	refuses := func(method, path, body, what string) error {
		status, answer := current.Call(method, path, body)
		if status != http.StatusConflict {
			return fmt.Errorf("%s %s: got %d %v, want 409", method, path, status, answer)
		}
		return agenttest.ContainsAll(fmt.Sprint(answer["message"]), "must support "+what, "on n2")
	}

	// This request changes nothing while gossip has not seen the older agent.
	polltest.Eventually(t, func() error { return refuses(http.MethodDelete, "/v1/cameras/gate", "", "it") })
	agenttest.Must(t, refuses(http.MethodPost, "/v1/groups", `{"group":"detector","sources":["*"]}`, "recorded groups"))
}
