//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/transfer/reststore"
)

const ordersCluster = "cluster-orders"

func TestClientFollowsLeaderAndMaster(t *testing.T) {
	newCluster(t, ordersCluster, 3)
	t.Run("its agent restarts", clientOutlastsItsAgent)
	t.Run("planned failovers copy nothing and keep replicated puts", failoversKeepReplicatedPuts)
	t.Run("its agent is cut off", clientLeavesCutOffAgent)
}

// clientOn returns a client on the socket of a node's agent, which has learned of the other agents.
func clientOn(t *testing.T, nodeNumber string) *client.Client {
	t.Helper()
	socket := fmt.Sprintf("unix://%s/nodes/%s/fs/var/lib/framedb/sockets/agent.sock", os.Getenv("KUBELAB_RUN"), nodeNumber)
	c, err := client.New(client.Config{Addrs: []string{socket}, RetryFor: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)

	if _, err := c.Agents(t.Context()); err != nil {
		t.Fatal(err)
	}
	return c
}

func clientOutlastsItsAgent(t *testing.T) {
	c := clientOn(t, "2")
	kill(t, agentOf(t, "node2"), syscall.SIGKILL)

	// Only that agent gives the password.
	store, err := c.Objects(t.Context(), ordersCluster)
	if err == nil {
		_, err = store.Put(t.Context(), "after-the-restart", strings.NewReader("paid"), objects.PutOptions{})
	}
	if err != nil {
		t.Errorf("got %v, want no error", err)
	}
}

func failoversKeepReplicatedPuts(t *testing.T) {
	c := clientOn(t, "1")
	store := objects.New(reststore.New(reststore.Config{Base: "http://agent", HTTP: &http.Client{Transport: c.Transport()}, ID: ordersCluster}))
	mustAPI(t, "PATCH", "/v1/clusters/"+ordersCluster, `{"settings": {"repl-ping-replica-period": "1"}}`)

	before := fullCopiesOfOrders(t)
	for n := range 3 {
		key := objects.Key(fmt.Sprint("order-", n))
		if _, err := store.Put(t.Context(), key, strings.NewReader("paid"), objects.PutOptions{Replicas: 1}); err != nil {
			t.Fatal(err)
		}
		if _, err := c.FailoverCluster(t.Context(), ordersCluster, "", time.Minute); err != nil {
			t.Fatal(err)
		}

		if got := fullCopiesOfOrders(t); got != before {
			t.Errorf("got %s, want %s", got, before)
		}
		if err := store.DeleteWith(t.Context(), key, objects.DeleteOptions{Replicas: 2}); err != nil {
			t.Errorf("delete %s at the new master: %v", key, err)
		}
	}
}

func fullCopiesOfOrders(t *testing.T) (counts string) {
	t.Helper()
	eventually(t, time.Minute, ordersCluster+" is ready", ready(ordersCluster, 3))
	for _, pod := range []string{"0", "1", "2"} {
		stats, err := application("node1", "-h", memberHost(ordersCluster, ordersCluster+"-redis-node-"+pod), "info", "stats")
		count := regexp.MustCompile(`sync_full:\d+`).FindString(stats)
		if count == "" {
			t.Fatalf("got %q, %v; want sync_full", stats, err)
		}
		counts += count + " "
	}
	return counts
}

func clientLeavesCutOffAgent(t *testing.T) {
	c, elsewhere := clientOn(t, "3"), clientOn(t, "1")
	for _, other := range []string{"1", "2"} {
		node(t, "cut", "3", other)
		t.Cleanup(func() { node(t, "heal", "3", other) })
	}

	if _, err := elsewhere.CreateMapping(t.Context(), "late", wire.CreateMapping{NodeTag: tag, Cluster: ordersCluster}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { api("DELETE", "/v1/sources/late/mappings/"+tag, "") })

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for event, err := range c.Watch(ctx, 0, wire.TableMappings) {
		if err != nil {
			t.Fatalf("got %v, want the new mapping", err)
		}
		if event.Key == "late/"+tag {
			break
		}
	}
	if _, err := c.Source(ctx, "late"); err != nil {
		t.Errorf("got %v, want the new mapping", err)
	}
}
