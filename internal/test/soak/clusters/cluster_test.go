package clusters

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// writeEvery is the pace of a cluster's writer.
const writeEvery = 50 * time.Millisecond

// cluster is one cluster from its creation to its removal, with its writer.
type cluster struct {
	name        wire.ClusterName
	identity    string // its name and create index, which each of its keys contains
	members     int
	store       *objects.Store
	stopWriting func()

	mu           sync.Mutex
	acknowledged []objects.Key // guarded by mu
}

func put(ctx context.Context, store *objects.Store, key objects.Key) error {
	_, err := store.Put(ctx, key, strings.NewReader(string(key)), objects.PutOptions{})
	return err
}

func identityOf(row wire.Cluster) string { return fmt.Sprint(row.Name, "-", row.CreateIndex) }

func startWriting(t *testing.T, row wire.Cluster, store *objects.Store) *cluster {
	c := &cluster{name: row.Name, identity: identityOf(row), members: row.Replicas, store: store}
	agenttest.Must(t, c.write(t.Context(), 0))

	ctx, cancel := context.WithCancel(t.Context())
	var writer sync.WaitGroup
	writer.Go(func() {
		for n := 1; retry.Sleep(ctx, writeEvery); n++ {
			if err := c.write(ctx, n); err != nil && ctx.Err() == nil {
				t.Logf("put %d into %s is not acknowledged: %v", n, c.name, err)
			}
		}
	})

	c.stopWriting = func() {
		cancel()
		writer.Wait()
	}
	t.Cleanup(c.stopWriting)
	return c
}

func (c *cluster) write(ctx context.Context, n int) error {
	key := objects.Key(fmt.Sprintf("%s/IMG_20260704_%06d.jpg", c.identity, n))
	if err := put(ctx, c.store, key); err != nil {
		return err
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.acknowledged = append(c.acknowledged, key)
	return nil
}

func (c *cluster) acknowledgedKeys() []objects.Key {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.acknowledged)
}

// checkObjects reads each acknowledged object through the store that has written it.
func (c *cluster) checkObjects(ctx context.Context) error {
	for _, key := range c.acknowledgedKeys() {
		if got, _, err := c.store.ReadAll(ctx, key, 1<<10); err != nil || string(got) != string(key) {
			return fmt.Errorf("object %s: got %q, %v, want its key", key, got, err)
		}
	}
	return nil
}

// checkServers returns nil once the cluster is ready, and each member and the stable address have its objects.
func (m *model) checkServers(c *cluster) error {
	row, err := m.api.Cluster(m.t.Context(), c.name)
	if err != nil {
		return err
	}
	members, err := m.api.Instances(m.t.Context(), client.InstanceQuery{Cluster: c.name})
	if err != nil {
		return err
	}
	if row.Status.Phase != wire.PhaseReady || len(members) != c.members {
		return fmt.Errorf("got %+v, want %d ready members", row.Status, c.members)
	}

	addresses := []wire.Endpoint{row.Status.StableAddress}
	for _, member := range members {
		addresses = append(addresses, wire.Endpoint{Host: member.Host, Port: member.Port})
	}
	want := c.acknowledgedKeys()
	for _, at := range addresses {
		if err := m.checkServer(c, at, want); err != nil {
			return fmt.Errorf("port %d: %w", at.Port, err)
		}
	}
	return nil
}

// checkServer ends the test if a server has another cluster's object. A replica may lack one for a moment.
func (m *model) checkServer(c *cluster, at wire.Endpoint, want []objects.Key) error {
	rdb := redis.NewClient(&redis.Options{
		Addr: net.JoinHostPort(at.Host, strconv.Itoa(at.Port)), Password: m.agent.Password(), Protocol: 2, MaxRetries: -1, DialerRetries: 1,
		ReadTimeout: testkit.PollTimeout,
	})
	defer rdb.Close()

	keys, err := rdb.Keys(m.t.Context(), "*/*").Result()
	if err != nil {
		return err
	}
	has := map[objects.Key]bool{}
	for _, key := range keys {
		if !strings.Contains(key, c.identity+"/") {
			m.t.Fatalf("port %d of %s has the key %q, want only its own", at.Port, c.identity, key)
		}
		has[objects.Key(key)] = true
	}
	for _, key := range want {
		if !has[key] {
			return fmt.Errorf("%s is missing", key)
		}
	}

	login, err := rdb.ConfigGet(m.t.Context(), "masteruser").Result()
	if want := "framedb-peer-" + c.identity; err != nil || login["masteruser"] != want {
		return fmt.Errorf("got the login %v, %v, want %s", login, err, want)
	}
	return nil
}
