//go:build e2e && slow

package e2e

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

func TestDefaultPutsSurviveMaintenanceOnPods(t *testing.T) {
	if err := deployAgents(); err != nil {
		t.Fatal(err)
	}
	createWith(t, promisedCluster, sized(1))
	eventually(t, 3*time.Minute, "the cluster is ready", ready(promisedCluster, 1))
	w := startStrictWriter(t)

	for _, s := range []step{
		{"five members", scaleTo(5)},
		{"a planned failover", changeMaster},
		{"one member", scaleTo(1)},
		{"three members", scaleTo(3)},
		{"a rolling restart of the members", restartMembers},
		{"a rolling restart of the agents", restartAgents},
		{"a stopped owner", w.copyWithoutOwner},
	} {
		t.Run(s.name, func(t *testing.T) {
			s.run(t)
			w.awaitPuts(t)
		})
	}

	w.stop()
	t.Run("a wrong promotion", promoteLaggard)

	for n := range w.puts.Load() {
		mustAPI(t, "GET", fmt.Sprint(promisedObjects, "order-", n), "")
	}
	t.Logf("the cluster has all %d objects", w.puts.Load())
}

// promoteLaggard makes Sentinel promote a replica that lacks an acknowledged put.
func promoteLaggard(t *testing.T) {
	eventually(t, 3*time.Minute, "the cluster is ready", ready(promisedCluster, 3))
	laggard := promisedReplicas(t)[0]
	awaitReply(t, laggard, "config get repl-diskless-sync-delay", "2000000000")

	asAgent(t, laggard, "config set masteruser nobody replica-priority 50")
	asAgent(t, laggard, "client kill type master")
	mustAPI(t, "PUT", promisedObjects+"first", "kept")

	awaitReply(t, laggard, "-p 26379 sentinel replicas "+wire.MasterName, "slave-priority\n50\n")
	asAgent(t, laggard, "-p 26379 sentinel failover "+wire.MasterName)
	awaitReply(t, laggard, "info replication", "role:master")
	asAgent(t, laggard, "config set masteruser framedb-replica replica-priority 100")

	awaitReply(t, laggard, "info replication", "role:slave")
	eventually(t, 3*time.Minute, "the cluster is ready", ready(promisedCluster, 3))
	mustAPI(t, "GET", promisedObjects+"first", "")
}

// strictWriter makes default puts with a client that retries. No put may fail.
type strictWriter struct {
	puts atomic.Int64
	stop func()
}

func startStrictWriter(t *testing.T) *strictWriter {
	store, err := clientOn(t, "1").Objects(t.Context(), promisedCluster)
	if err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithCancel(t.Context())
	var writing sync.WaitGroup
	w := &strictWriter{stop: func() {
		cancel()
		writing.Wait()
	}}
	t.Cleanup(w.stop)

	writing.Go(func() {
		for retry.Sleep(ctx, 200*time.Millisecond) {
			key := objects.Key(fmt.Sprint("order-", w.puts.Load()))
			if _, err := store.Put(ctx, key, strings.NewReader("paid"), objects.PutOptions{}); err == nil {
				w.puts.Add(1)
			} else if ctx.Err() == nil {
				t.Errorf("got %v from the put of %s, want success", err, key)
			}
		}
	})
	return w
}

// awaitPuts waits for a put that has begun after the call.
func (w *strictWriter) awaitPuts(t *testing.T) {
	t.Helper()
	want := w.puts.Load() + 2
	eventually(t, 3*time.Minute, "further puts", func() error {
		if got := w.puts.Load(); got < want {
			return fmt.Errorf("got %d puts, want %d", got, want)
		}
		return nil
	})
}

// copyWithoutOwner stops the owner's agent, and then makes a replica need a full copy.
func (w *strictWriter) copyWithoutOwner(t *testing.T) {
	eventually(t, 3*time.Minute, "the cluster is ready", ready(promisedCluster, 3))
	c, err := show(nodeIPs()[0], promisedCluster)
	if err != nil {
		t.Fatal(err)
	}
	host, replica := memberHost(promisedCluster, master(t, promisedCluster)), promisedReplicas(t)[0]
	stall(t, agentOf(t, c.Status.Owner))

	// A promotion begins a history that the master does not know.
	asAgent(t, replica, "replicaof no one")
	asAgent(t, replica, "replicaof "+host+" 6379")
	awaitReply(t, replica, "info replication", "master_link_status:up")
	w.awaitPuts(t)
}

func scaleTo(members int) func(*testing.T) {
	return func(t *testing.T) {
		mustAPI(t, "PATCH", "/v1/clusters/"+promisedCluster+"?wait=0s", "{"+sized(members)+"}")
		eventually(t, 5*time.Minute, fmt.Sprint(members, " members"), func() error {
			if got := len(podsOf(t, promisedCluster)); got != members {
				return fmt.Errorf("got %d pods, want %d", got, members)
			}
			return ready(promisedCluster, members)()
		})
	}
}

func changeMaster(t *testing.T) {
	eventually(t, 3*time.Minute, "a planned failover", func() error {
		_, err := api("POST", "/v1/clusters/"+promisedCluster+"/failover", "{}")
		return err
	})
}

func restartMembers(t *testing.T) {
	before := podUIDs(t, promisedCluster)
	customize(t, promisedCluster, `"annotations": {"restarted": "once"}`)
	awaitNewPods(t, promisedCluster, 3, before)
}
