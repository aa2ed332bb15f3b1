package clusters

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

const firstOrder, lastOrder = "the first order", "the last order"

// backedUp is the cluster "orders" with two objects, after all its nodes have lost power.
type backedUp struct {
	*agenttest.Deployment
	logs []string // the append-only file of each member; member 0 was the master
}

func newBackedUp(t *testing.T, agents, members int, flags string) *backedUp {
	b := &backedUp{Deployment: agenttest.NewDeployment(t, agents, "FRAMEDB_NODE_TAG=site")}
	b.StartReady()
	b.Agents[0].Framedb(fmt.Sprintf("cluster create orders --node-tag site --backup --replicas %d %s", members, flags), 0)
	store := b.store()

	// A replica rewrites its files after its first copy, which may take the objects into the base file.
	testkit.Eventually(t, func() error {
		for _, text := range []string{firstOrder, lastOrder} {
			if _, err := store.Put(t.Context(), objects.Key(text), strings.NewReader(text), objects.PutOptions{Replicas: members - 1}); err != nil {
				return err
			}
		}
		return b.findLogs(members)
	})

	// Stopped agents start no failover while the servers die one by one.
	for _, a := range b.Agents {
		a.Kill()
	}
	for _, a := range b.Agents {
		a.KillServers()
	}
	return b
}

func (b *backedUp) findLogs(members int) error {
	b.logs = nil
	for ordinal := range members {
		for _, a := range b.Agents {
			paths, _ := filepath.Glob(filepath.Join(a.ClusterDir("orders"), fmt.Sprint(ordinal), "appendonlydir", "appendonly*.incr.aof"))
			for _, path := range paths {
				if data, _ := os.ReadFile(path); bytes.Contains(data, []byte(lastOrder)) && len(paths) == 1 {
					b.logs = append(b.logs, path)
				}
			}
		}
	}

	if len(b.logs) != members {
		return fmt.Errorf("only %v have the last order", b.logs)
	}
	return nil
}

func (b *backedUp) store() *objects.Store {
	store, err := b.Agents[0].Client().Objects(b.T.Context(), "orders")
	agenttest.Must(b.T, err)
	return store
}

// damageMaster lets change edit the master's file, starts the agents, and returns the file's content.
func (b *backedUp) damageMaster(change func(log []byte)) []byte {
	log, err := os.ReadFile(b.logs[0])
	agenttest.Must(b.T, err)
	change(log)
	agenttest.Must(b.T, os.WriteFile(b.logs[0], log, 0o600))

	// The master's node boots last, when the replicas already wait for it.
	b.startReplicas()
	b.StartReady()
	return log
}

// startReplicas starts the agents beside the master's, and returns them once they wait for the master.
func (b *backedUp) startReplicas() []*agenttest.Agent {
	others := slices.DeleteFunc(slices.Clone(b.Agents), func(a *agenttest.Agent) bool { return strings.HasPrefix(b.logs[0], a.Dir+"/") })
	for _, a := range others {
		agenttest.Must(b.T, a.Start())
	}
	for _, a := range others {
		a.AwaitStatus(6, "waits for orders-redis-node-0")
	}
	return others
}

func TestTornBackupIsCutAndYieldsToAnIntactOne(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		agents, members int
		flags           string
	}{"alone": {1, 1, ""}, "on one node": {1, 2, ""}, "across nodes": {3, 3, "--across-nodes"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newBackedUp(t, c.agents, c.members, c.flags)
			b.damageMaster(func(log []byte) { clear(log[bytes.Index(log, []byte(lastOrder))+5:]) })

			api := b.Agents[0].Client()
			testkit.Eventually(t, func() error {
				if cluster, err := api.SyncCluster(t.Context(), "orders"); err != nil || cluster.Status.Phase != wire.PhaseReady {
					return fmt.Errorf("got %+v, %v", cluster.Status, err)
				}
				return nil
			})
			b.Agents[0].AwaitOutput("status", 0, "a backup of cluster orders", "appendonlydir.torn-")

			for key, want := range map[objects.Key]bool{firstOrder: true, lastOrder: c.members > 1} {
				if got, err := b.store().Exists(t.Context(), key); err != nil || got != want {
					t.Errorf("%s exists: got %v, %v; want %v", key, got, err, want)
				}
			}

			followInShell(b.Agents[0], "rm -r")
		})
	}
}

func TestTornMiddleOfABackupWaitsForAnOperator(t *testing.T) {
	t.Parallel()
	b := newBackedUp(t, 1, 1, "")

	// The zeros replace the start of a command, because Redis does not notice them inside a value.
	want := b.damageMaster(func(log []byte) {
		key := bytes.Index(log, []byte(firstOrder))
		clear(log[bytes.LastIndexByte(log[:key], '*'):key])
	})

	b.Agents[0].AwaitStatus(6, "redis-check-aof")
	if got, _ := os.ReadFile(b.logs[0]); !bytes.Equal(got, want) {
		t.Errorf("got a file of %d bytes, want the %d that were there", len(got), len(want))
	}

	followInShell(b.Agents[0], "redis-check-aof --fix")
	b.Agents[0].AwaitOutput("cluster list", 0, " ready ")
}
