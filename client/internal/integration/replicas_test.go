package integration

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/redisstore"
	"github.com/framedb/framedb/internal/memory/replicawait"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/apitest"
	"github.com/framedb/framedb/internal/test/testkit/planetest"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
	"github.com/framedb/framedb/internal/transfer/reststore"
	"github.com/framedb/framedb/raftstore/state"
)

const briefWait = 20 * time.Millisecond

// mirrored is an agent with the cluster "mem" with replicas, and the source "cam".
type mirrored struct {
	*apitest.API
	t               *testing.T
	cluster         *redistest.Cluster
	master, replica *redis.Client
}

func newMirrored(t *testing.T) *mirrored { return newMirroredOf(t, 2) }

func newMirroredOf(t *testing.T, members int) *mirrored {
	m := &mirrored{API: apitest.Start(t), t: t, cluster: redistest.StartCluster(t, members)}
	m.master, m.replica = m.cluster.Servers[0].Client(), m.cluster.Servers[1].Client()
	m.Cluster("mem", m.cluster)
	m.Propose(state.CreateMapping{Source: "cam", NodeTag: "node-1", Metadata: []byte(`{"sizes":["8x8"]}`)})
	return m
}

func (m *mirrored) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

// stall keeps the replica from applying writes.
func (m *mirrored) stall() (resume func()) {
	m.must(m.replica.Do(m.t.Context(), "CLIENT", "PAUSE", 600_000, "WRITE").Err())
	return func() { m.must(m.replica.ClientUnpause(m.t.Context()).Err()) }
}

// retryUntilReplicated expects a write and its retry to fail while the replica stalls. It returns the
// result of a last retry.
func (m *mirrored) retryUntilReplicated(write func(wait time.Duration) error) error {
	m.t.Helper()
	resume := m.stall()
	wantUnconfirmed(m.t, write(briefWait), "0 of 1 replicas")
	wantUnconfirmed(m.t, write(briefWait), "0 of 1 replicas")
	resume()
	return write(replicawait.MaxTimeout)
}

func (m *mirrored) wantOnReplica(key, want string) {
	m.t.Helper()
	if got := m.replica.Get(m.t.Context(), key).Val(); got != want {
		m.t.Errorf("the replica has %q under %s, want %q", got, key, want)
	}
}

func wantUnconfirmed(t *testing.T, err error, words string) {
	t.Helper()
	if !replicawait.IsUnconfirmed(err) || !strings.Contains(err.Error(), "the master has the write") || !strings.Contains(err.Error(), words) {
		t.Errorf("got %v, want an unconfirmed write with %q", err, words)
	}
}

func throughAgent(c *client.Client, id wire.FrameDBID) *objects.Store {
	return objects.New(reststore.New(reststore.Config{Base: "http://agent", HTTP: &http.Client{Transport: c.Transport()}, ID: id}))
}

func TestReplicaWaitCoversPutsAndDeletes(t *testing.T) {
	t.Parallel()
	m := newMirrored(t)

	for _, store := range []*objects.Store{objectsOf(t, m.Client(), "mem"), throughAgent(m.Client(), "mem")} {
		m.must(m.retryUntilReplicated(func(wait time.Duration) error {
			_, err := store.Put(t.Context(), "order", strings.NewReader("paid"), objects.PutOptions{Replicas: 1, ReplicaTimeout: wait})
			wantString(t, store, "order", "paid")
			return err
		}))
		m.wantOnReplica("order", "paid")

		err := m.retryUntilReplicated(func(wait time.Duration) error {
			return store.DeleteWith(t.Context(), "order", objects.DeleteOptions{Replicas: 1, ReplicaTimeout: wait})
		})
		if !errors.Is(err, wire.ErrNotFound) {
			t.Errorf("got %v from the repeated delete, want ErrNotFound", err)
		}
		m.wantOnReplica("order", "")

		resume := m.stall()
		_, err = store.Put(t.Context(), "order", strings.NewReader("open"), objects.PutOptions{Replicas: objects.MasterOnly})
		m.must(err)
		_, err = store.Put(t.Context(), "order", strings.NewReader("x"), objects.PutOptions{Replicas: 1, Condition: objects.Condition{IfAbsent: true}})
		if !errors.Is(err, wire.ErrPrecondition) {
			t.Errorf("got %v from a refused put, want ErrPrecondition", err)
		}
		resume()
		m.must(store.DeleteWith(t.Context(), "order", objects.DeleteOptions{Replicas: 1, ReplicaTimeout: replicawait.MaxTimeout}))
	}
}

func TestReplicaWaitCountsARetriedDecrementOnce(t *testing.T) {
	t.Parallel()
	m := newMirrored(t)
	db, err := client.Open(t.Context(), client.Config{Addrs: []string{"unix://" + m.Socket}})
	m.must(err)
	defer db.Close()
	m.must(db.RegisterFrameDeleteChannel("cam"))

	batch := []wire.Decrement{{Key: wire.NewFrameKey("cam", 0, 0, 1).Count(), By: 1}}
	m.must(m.master.Set(t.Context(), batch[0].Key, 10, 0).Err())

	m.must(m.retryUntilReplicated(func(wait time.Duration) error {
		opts := frames.DecrementOptions{Replicas: 1, ReplicaTimeout: wait}
		_, err := db.DecrBatchKeysWith(client.WithRequestID(t.Context(), "direct"), "cam", batch, opts)
		return err
	}))
	m.wantOnReplica(batch[0].Key, "9")

	m.must(m.retryUntilReplicated(func(wait time.Duration) error {
		opts := frames.DecrementOptions{Replicas: 1, ReplicaTimeout: wait}
		_, err := m.Client().DecrementFramesWith(client.WithRequestID(t.Context(), "rest"), "cam", wire.DecrementFrames{Decrements: batch}, opts)
		return err
	}))
	m.wantOnReplica(batch[0].Key, "8")
}

func TestReplicaWaitThatFailsKeepsTheParts(t *testing.T) {
	t.Parallel()
	cluster := frames.New(frames.Config{Password: redistest.Password}, "mem", redistest.StartCluster(t, 1).Members("mem"))
	defer cluster.Close()
	store := objects.New(redisstore.New(redisstore.Config{Master: cluster, PartSize: redisstore.BlockSize}))

	data := make([]byte, redisstore.BlockSize+1)
	_, err := store.Put(t.Context(), "large", bytes.NewReader(data), objects.PutOptions{Replicas: 1, ReplicaTimeout: briefWait})
	wantUnconfirmed(t, err, "0 of 1")
	if got, _, err := store.ReadAll(t.Context(), "large", 1<<30); err != nil || len(got) != len(data) {
		t.Errorf("got %d bytes, %v; want %d", len(got), err, len(data))
	}
}

// A demotion ends WAIT with an error reply, as CLIENT UNBLOCK does.
func TestReplicaWaitBlocksNoReadAndSurvivesAnInterruption(t *testing.T) {
	t.Parallel()
	m := newMirrored(t)
	c := m.Client()
	store := objectsOf(t, c, "mem")
	count := wire.NewFrameKey("cam", 0, 0, 1).Count()
	m.must(m.master.Set(t.Context(), count, 10, 0).Err())
	putString(t, store, "first", "loads the script, so that each wait below follows its write")
	resume := m.stall()

	const puts = 4 // a whole pool of connections
	results := make(chan error, puts+1)
	for i := range puts {
		go func() {
			opts := objects.PutOptions{Replicas: 1, ReplicaTimeout: replicawait.MaxTimeout, Condition: objects.Condition{IfAbsent: true}}
			_, err := store.Put(t.Context(), objects.Key(fmt.Sprint("order-", i)), strings.NewReader("paid"), opts)
			results <- err
		}()
	}
	go func() {
		batch := wire.DecrementFrames{Decrements: []wire.Decrement{{Key: count, By: 1}}}
		_, err := c.DecrementFramesWith(t.Context(), "cam", batch, frames.DecrementOptions{Replicas: 1, ReplicaTimeout: replicawait.MaxTimeout})
		results <- err
	}()

	testkit.Until(t, "all writes wait", testkit.Holds(func() bool {
		clients := m.master.ClientList(t.Context()).Val()
		return strings.Count(clients, "cmd=wait") == cap(results)
	}))
	wantString(t, store, "order-0", "paid")

	if got := interruptWaits(t, m.master); got == 0 {
		t.Error("got no interrupted wait, want some")
	}
	resume()
	for range cap(results) {
		m.must(<-results)
	}
	m.wantOnReplica(count, "9")
}

func TestReplicaWaitTakesReadsAlongToANewMaster(t *testing.T) {
	t.Parallel()
	m := newMirrored(t)
	store := objectsOf(t, m.Client(), "mem")
	_, err := store.Put(t.Context(), "order", strings.NewReader("open"), objects.PutOptions{})
	m.must(err)
	wantString(t, store, "order", "open")

	// The client hears of no failover, and the old master keeps its connections and its values.
	successor := m.cluster.Servers[1]
	host, port, _ := strings.Cut(proctest.Unreachable(t), ":")
	for _, sentinel := range m.cluster.Sentry {
		m.must(sentinel.Client().Do(t.Context(), "SENTINEL", "REMOVE", wire.MasterName).Err())
	}
	m.must(m.replica.Do(t.Context(), "REPLICAOF", "NO", "ONE").Err())
	m.must(m.master.Do(t.Context(), "REPLICAOF", host, port).Err())
	for _, sentinel := range m.cluster.Sentry {
		m.must(sentinel.Client().Do(t.Context(), "SENTINEL", "MONITOR", wire.MasterName, successor.Host, successor.Port, 2).Err())
	}

	_, err = store.Put(t.Context(), "order", strings.NewReader("paid"), objects.PutOptions{Replicas: 1, ReplicaTimeout: briefWait})
	wantUnconfirmed(t, err, "0 of 1 replicas")
	wantString(t, store, "order", "paid")
}

func TestReplicaWaitRepeatsNoDecrementWithoutAToken(t *testing.T) {
	t.Parallel()
	servers := redistest.StartCluster(t, 1)
	cluster := frames.New(frames.Config{Password: redistest.Password}, "mem", servers.Members("mem"))
	defer cluster.Close()
	master, batch := servers.Servers[0].Client(), []wire.Decrement{decrementOne(0, "8x8")}
	master.Set(t.Context(), batch[0].Key, 10, 0)

	_, err := cluster.DecrementWith(t.Context(), "", batch, nil, frames.DecrementOptions{Replicas: wire.MaxReplicas, ReplicaTimeout: briefWait})
	if !errors.Is(err, wire.ErrInvalidArgument) {
		t.Fatalf("got %v for more replicas than any cluster has, want ErrInvalidArgument", err)
	}

	result := make(chan error, 1)
	go func() {
		_, err := cluster.DecrementWith(t.Context(), "", batch, nil, frames.DecrementOptions{Replicas: 1, ReplicaTimeout: replicawait.MaxTimeout})
		result <- err
	}()
	testkit.Until(t, "the wait is interrupted", testkit.Holds(func() bool { return interruptWaits(t, master) > 0 }))

	if err := <-result; !errors.Is(err, wire.ErrOutcomeUnknown) {
		t.Errorf("got %v, want ErrOutcomeUnknown", err)
	}
	if got := master.Get(t.Context(), batch[0].Key).Val(); got != "9" {
		t.Errorf("got the count %s, want 9", got)
	}
}

func interruptWaits(t *testing.T, master *redis.Client) (interrupted int64) {
	for line := range strings.Lines(master.ClientList(t.Context()).Val()) {
		var id int64
		fmt.Sscanf(line, "id=%d", &id)
		interrupted += master.ClientUnblockWithError(t.Context(), id).Val()
	}
	return interrupted
}

func TestReplicaWaitCoversASourcesFormerCluster(t *testing.T) {
	t.Parallel()
	p := planetest.Start(t)
	old := p.AddCluster(t, "old", 1).Servers[0].Client()
	p.AddCluster(t, "new", 2)
	p.Write(cam, "tag-a", "old", `{"ref_count":1}`)
	db := p.Open(t)
	mustPut(t, db, 1, map[string][]byte{"8x8": nil})

	p.Write(cam, "tag-a", "new", "")
	testkit.Until(t, "the move is followed", testkit.Holds(func() bool {
		_, mapping, _ := db.Cluster(t.Context(), cam)
		return mapping.Cluster == "new"
	}))

	// Only the former cluster has the frame, and it has no replica.
	ctx, opts := client.WithRequestID(t.Context(), "once"), frames.DecrementOptions{Replicas: 1, ReplicaTimeout: briefWait}
	var err error
	testkit.Until(t, "the decrement reaches the former cluster", testkit.Holds(func() bool {
		_, err = db.DecrBatchKeysWith(ctx, cam, []wire.Decrement{decrementOne(1, "8x8")}, opts)
		return old.Exists(ctx, frame(1).Count()).Val() == 0
	}))
	wantUnconfirmed(t, err, "0 of 1")
}

// unreplicated is a backend without replicas. Each other call of it panics.
type unreplicated struct{ objects.Backend }

func (unreplicated) CanWaitForReplicas() bool { return false }

func TestReplicaWaitRefusesBadOptions(t *testing.T) {
	t.Parallel()
	withoutReplicas := objects.New(unreplicated{})

	for wait, field := range map[replicawait.Wait]string{
		{Replicas: -2}:                           "replicas",
		{Replicas: 1}:                            "replicas",
		{Replicas: 1, Timeout: time.Microsecond}: "replica_timeout",
		{Replicas: 1, Timeout: time.Minute}:      "replica_timeout",
	} {
		_, putErr := withoutReplicas.Put(t.Context(), "order", http.NoBody, objects.PutOptions{Replicas: wait.Replicas, ReplicaTimeout: wait.Timeout})
		deleteErr := withoutReplicas.DeleteWith(t.Context(), "order", objects.DeleteOptions{Replicas: wait.Replicas, ReplicaTimeout: wait.Timeout})
		for _, err := range []error{putErr, deleteErr} {
			if !errors.Is(err, wire.ErrInvalidArgument) || wire.AsError(err).Field != field {
				t.Errorf("%+v: got %v, want an invalid %s", wait, err, field)
			}
		}
	}
}

func TestReplicaWaitInREST(t *testing.T) {
	t.Parallel()
	m := newMirrored(t)
	m.Propose(state.CreateStorage{ID: "disk", Spec: wire.StorageSpec{NodeTag: "node-1"}})
	m.must(m.master.Set(t.Context(), "original", "paid", 0).Err())
	agent := m.Client().Transport()

	expect := func(request, confirmed, words string) {
		t.Helper()
		req, err := http.NewRequest(http.MethodPut, "http://agent/v1/framedbs/"+request, nil)
		m.must(err)
		if strings.Contains(request, "put-many") {
			req.Method, req.Body = http.MethodPost, io.NopCloser(strings.NewReader(`{"key":"streamed","size":4}`+"\npaid"))
		} else {
			req.Header.Set(wire.HeaderCopySource, "mem/original")
		}

		res, err := agent.RoundTrip(req)
		m.must(err)
		defer res.Body.Close()
		body, _ := io.ReadAll(res.Body)
		if got := res.Header.Get(replicawait.Header); got != confirmed || !strings.Contains(string(body), words) {
			t.Errorf("%s: got %q replicas and %s, want %q and %s", request, got, body, confirmed, words)
		}
	}

	expect("mem/objects/copy?ack=durable", "", `"field":"ack"`)
	expect("mem/objects/copy?ack=replicated:01", "", `"field":"ack"`)
	expect("mem/objects/copy?ack=replicated:1&wait=0", "", `"field":"wait"`)
	expect("mem/objects/copy?ack=replicated:2", "", "needs 3 members")
	expect("mem-redis-node-1/objects/copy?ack=replicated:2", "", "needs 3 members")
	expect("disk/put-many?ack=replicated:1", "", "not a cluster")
	if m.master.Exists(t.Context(), "copy").Val() != 0 {
		t.Error("a refused put has stored its object")
	}

	resume := m.stall()
	expect("mem/objects/copy?ack=master", "", `"size":4`)
	expect("mem/objects/copy?ack=replicated:1&wait=20ms", "", `"field":"replicas"`)
	expect("mem/put-many?ack=replicated:1&wait=20ms", "", `"field":"replicas"`)
	resume()
	expect("mem/objects/copy?ack=replicated:1&wait=10s", "1", `"size":4`)
	expect("mem/put-many?ack=replicated:1&wait=10s", "1", `"failed":[]`)
}
