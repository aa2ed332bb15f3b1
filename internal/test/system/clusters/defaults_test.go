package clusters

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// keepPutting puts objects one after the other until stop is called. No put may fail.
func keepPutting(t *testing.T, store *objects.Store) (stop func()) {
	stopping, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		for tick := time.Tick(50 * time.Millisecond); ; {
			if _, err := store.Put(t.Context(), "order", strings.NewReader("paid"), objects.PutOptions{}); err != nil && t.Context().Err() == nil {
				t.Errorf("got %v from a put, want success", err)
			}
			select {
			case <-stopping:
				return
			case <-tick:
			}
		}
	}()

	stop = sync.OnceFunc(func() {
		close(stopping)
		<-stopped
	})
	t.Cleanup(stop)
	return stop
}

func TestScalingFailsNoDefaultPut(t *testing.T) {
	t.Parallel()
	a := agenttest.Start(t)
	a.Framedb("cluster create c --node-tag node-1", 0)
	store, err := a.Client().Objects(t.Context(), "c")
	agenttest.Must(t, err)

	defer keepPutting(t, store)()
	a.Framedb("cluster scale c --replicas 5 --quorum 3", 0)
	a.Framedb("cluster failover c", 0)
	a.Framedb("cluster scale c --replicas 1 --quorum 1", 0)
}

func TestRestartingEachServerFailsNoDefaultPut(t *testing.T) {
	t.Parallel()
	d := agenttest.NewDeployment(t, 3, "FRAMEDB_NODE_TAG=site")
	d.StartReady()
	d.Agents[0].Framedb("cluster create c --node-tag site --replicas 3", 0)

	api, err := client.New(agenttest.Config(d.Agents...))
	agenttest.Must(t, err)
	defer api.Close()
	store, err := api.Objects(t.Context(), "c")
	agenttest.Must(t, err)
	defer keepPutting(t, store)()

	var keys []objects.Key
	put := func(key string) {
		_, err := store.Put(t.Context(), objects.Key(key), strings.NewReader(key), objects.PutOptions{})
		agenttest.Must(t, err)
		keys = append(keys, objects.Key(key))
	}

	for _, a := range d.Agents {
		a.MustStop()
		put("without-the-agent-of-" + string(a.Name))
		a.KillServers()
		put("without-" + string(a.Name))

		a.StartReady()
		a.AwaitStatus(0, "nothing is degraded")
	}

	for _, key := range keys {
		if _, err := store.Stat(t.Context(), key); err != nil {
			t.Errorf("%s: got %v, want the object", key, err)
		}
	}
}

func TestOriginalAPIGoesAcrossThreeNodesAndScalesToFour(t *testing.T) {
	t.Parallel()
	d := agenttest.NewDeployment(t, 3, "FRAMEDB_NODE_TAG=site")
	d.StartReady()
	a := d.Agents[0]

	wantMembers := func(members int) {
		t.Helper()
		testkit.Eventually(t, func() error {
			c, err := a.Client().SyncCluster(t.Context(), "alpha")
			nodes := slices.Compact(slices.Sorted(slices.Values(c.Placement)))
			if err == nil && (c.Status.Phase != wire.PhaseReady || c.Status.ReadyMembers != members || len(nodes) != 3) {
				return fmt.Errorf("got %+v on %v, want %d ready members on three nodes", c.Status, c.Placement, members)
			}
			return err
		})
	}

	a.Post("/cluster/createCluster", `{"clusterName": "alpha", "nodeTag": "site", "replicas": 3, "enableMetrics": true, "quorum": 2}`)
	wantMembers(3)
	store, err := a.Client().Objects(t.Context(), "alpha")
	agenttest.Must(t, err)
	defer keepPutting(t, store)()

	a.Post("/replication/createReplication", `{"clusterId": "alpha", "replicas": 4}`)
	wantMembers(4)
	a.Framedb("cluster failover alpha --to alpha-redis-node-3", 0)

	a.Post("/replication/createReplication", `{"clusterId": "alpha", "replicas": 3}`)
	wantMembers(3)
	testkit.Eventually(t, func() error {
		for _, agent := range d.Agents {
			if _, err := os.Stat(filepath.Join(agent.Dir, "process", "alpha", "3")); err == nil {
				return fmt.Errorf("%s still has the fourth member", agent.Name)
			}
		}
		return nil
	})
	wantMembers(3)
}
