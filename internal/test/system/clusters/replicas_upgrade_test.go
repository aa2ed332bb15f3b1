package clusters

import (
	"strings"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/memory/replicawait"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestReplicaWaitWithANarrowTokenThroughAnUpgradeAndALostNode(t *testing.T) {
	t.Parallel()
	const token = "the-token-of-the-shop-is-narrow"
	_, release := agenttest.ReleaseOf(t, 9)
	tokens := agenttest.File(t, "shop writer "+token+" instances=orders")
	d := agenttest.NewDeployment(t, 3, "FRAMEDB_NODE_TAG=site", "FRAMEDB_NARROW_TOKENS_FILE="+tokens,
		"FRAMEDB_API_TOKENS_FILE="+agenttest.File(t, "operator admin the-token-of-the-operator"))
	for _, a := range d.Agents {
		a.Binary, a.ViaSocket = release, true
	}
	d.StartReady()
	first := d.Agents[0]
	first.Framedb("cluster create orders --node-tag site --across-nodes", 0)

	put := func(replicas int) error {
		shop, err := client.New(client.Config{Addrs: []string{first.Addr()}, TokenFile: agenttest.File(t, token)})
		agenttest.Must(t, err)
		defer shop.Close()

		store, err := shop.Objects(t.Context(), "orders")
		if err == nil {
			_, err = store.Put(t.Context(), orderKey(1), strings.NewReader("paid"), objects.PutOptions{Replicas: replicas})
		}
		return err
	}

	d.Upgrade()
	testkit.Eventually(t, func() error { return put(2) })

	d.Agents[2].PowerOff()
	testkit.Eventually(t, func() error { return put(1) })
	first.AwaitOutput("cluster failover orders", 0)
	testkit.Eventually(t, func() error { return put(1) })
	if err := put(2); !replicawait.IsUnconfirmed(err) {
		t.Errorf("got %v with one replica left, want an unconfirmed write", err)
	}
}
