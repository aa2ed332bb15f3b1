package agent

import (
	"context"
	"errors"
	"log/slog"
	"testing"

	"github.com/framedb/framedb/agent/datadir"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/cluster"
	"github.com/framedb/framedb/internal/lib/feature"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/raftstore"
	"github.com/framedb/framedb/raftstore/state"
)

// gossipAs lets a node gossip a feature level, as an agent of another version does.
func gossipAs(t *testing.T, node wire.NodeName, level feature.Level, bind string, join ...string) *cluster.Cluster {
	t.Helper()
	gossip, err := cluster.Open(cluster.Config{Node: node, Label: "framedb", Key: make([]byte, 32), Bind: bind, Join: join, Meta: cluster.Meta{Fields: int(level)}})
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
	testkit.Until(t, "the agent leads", func() error { return store.CatchUp(t.Context()) })

	return &agent{node: "n1", log: slog.New(slog.DiscardHandler), store: store, gossip: gossipAs(t, "n1", feature.Latest, "127.0.0.1:0")}
}

func TestFeatureLevelIsRecordedAlthoughANodeIsDown(t *testing.T) {
	t.Parallel()
	a := newLeader(t)
	dir, err := datadir.Open(t.TempDir())
	agenttest.Must(t, err)
	defer dir.Close(false)
	a.dir, a.hasLevel = dir, make(chan struct{})

	_, err = a.store.Propose(t.Context(), "", state.RegisterNode{Node: wire.Node{Name: "down"}})
	agenttest.Must(t, err)

	agenttest.Must(t, recordFeatureLevel(t.Context(), a))
	<-a.hasLevel
	if got := a.store.View().FeatureLevel(); got != int(feature.Latest) {
		t.Errorf("got the level %d, want %d", got, feature.Latest)
	}
	if got := dir.Format(); got != feature.Format {
		t.Errorf("got format %d in the data directory, want %d", got, feature.Format)
	}
}

func TestFeatureLevelOfANewerDeploymentIsRefused(t *testing.T) {
	t.Parallel()
	a := newLeader(t)
	dir, err := datadir.Open(t.TempDir())
	agenttest.Must(t, err)
	defer dir.Close(false)
	a.dir, a.hasLevel = dir, make(chan struct{})

	_, err = a.store.Propose(t.Context(), "", state.RecordFeatureLevel{Level: int(feature.Latest) + 1})
	agenttest.Must(t, err)

	if err := recordFeatureLevel(t.Context(), a); !errors.Is(err, wire.ErrConflict) {
		t.Errorf("got %v, want ErrConflict", err)
	}
	select {
	case <-a.hasLevel:
		t.Error("the actors may start, want them to wait")
	default:
	}
}

func TestAgentWaitsUntilItHasAppliedTheLevel(t *testing.T) {
	t.Parallel()
	a := newLeader(t)
	a.hasLevel = make(chan struct{})
	ended, cancel := context.WithCancel(t.Context())
	cancel()

	if err := awaitAppliedLevel(ended, a); err == nil || a.awaitLevel(ended) {
		t.Errorf("got %v, want that both waits last until their context ends", err)
	}

	_, err := a.store.Propose(t.Context(), "", state.RecordFeatureLevel{Level: int(feature.Latest)})
	agenttest.Must(t, err)
	agenttest.Must(t, awaitAppliedLevel(t.Context(), a))
}
