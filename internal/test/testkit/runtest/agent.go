// Package runtest has the fixture for tests of runs. [StartAgent] serves them inside the test's
// process, with the real API, ingestion, groups and Redis. System tests fill an [Agent] with a
// real agent instead.
//
//	fx := runtest.StartAgent(t).Fixture(t)
//	c := fx.Join("g", client.Consume{})
//	_, wait := runtest.PutAll(fx.Start("g"), 3)
//	fx.WantAll(c, 0, 3)
//	fx.Must(wait())
package runtest

import (
	"context"
	"log/slog"
	"sync"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/internal/cameras/groups"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/apitest"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

// Agent is an agent that has the cluster c1 on the tag node-1.
type Agent struct {
	DB *client.FrameDB
	// Addr is its unix socket, in the form of --addr.
	Addr string
	// URL is its TCP address; optional.
	URL string
}

// StartAgent serves until the test ends. Besides c1, it starts the named clusters with 16 MiB each.
// It has no Raft and no shared memory.
func StartAgent(t *testing.T, small ...wire.ClusterName) *Agent {
	t.Helper()
	servers := map[wire.ClusterName]*redistest.Cluster{"c1": startRedis(t, "1gb")}
	for _, name := range small {
		servers[name] = startRedis(t, "16mb")
	}

	var store control.Store
	var clusters *clusterpool.Pool
	api := apitest.StartWith(t, func(cfg *httpapi.Config) {
		store = cfg.Store
		clusters = clusterpool.New(frames.Config{Password: cfg.Password, Sentinels: cfg.Sentinels}, nil)
		t.Cleanup(clusters.Close)

		hub := groups.New(groups.Config{Node: cfg.Node, View: store.View, Store: store, Path: clusters.Get, Logger: cfg.Logger})
		t.Cleanup(hub.Close)
		cfg.Consumers, cfg.Groups = hub, hub
		cfg.Ingest = startIngest(t, cfg)
	})

	for name, cluster := range servers {
		api.Cluster(name, cluster)
		startKeeper(t, store, clusters, name)
	}

	a := &Agent{Addr: "unix://" + api.Socket, URL: api.URL}
	db, err := client.Open(t.Context(), client.Config{Addrs: []string{a.Addr}, AddrsOnly: true, RetryFor: testkit.PollTimeout})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	a.DB = db
	return a
}

func startRedis(t *testing.T, maxMemory string) *redistest.Cluster {
	return redistest.StartCluster(t, 1, "--maxmemory", maxMemory, "--notify-keyspace-events", groups.Events)
}

// startKeeper keeps the groups of a cluster, as its owner does.
func startKeeper(t *testing.T, store control.Store, clusters *clusterpool.Pool, name wire.ClusterName) {
	t.Helper()
	cluster, err := clusters.Get(store.View(), name)
	if err != nil {
		t.Fatal(err)
	}

	var tracker groups.SourceTracker
	keeper := groups.Keeper{
		Cluster: cluster, Store: store, Logger: slog.New(slog.DiscardHandler),
		Sources: func() groups.Sources { return tracker.Read(store.View(), name) },
	}
	background(t, keeper.Run)
}

// background runs work until the cleanup of the test reaches it.
func background(t *testing.T, work func(context.Context)) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { work(ctx) })

	t.Cleanup(func() {
		cancel()
		running.Wait()
	})
}
