package localsources

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

// pair is the node of the local sources, and the leader.
type pair struct{ home, other *node }

func newPair(t *testing.T, homeEnv ...string) pair {
	other := newNode(t, "other", nil)
	return pair{newNode(t, "home", other, homeEnv...), other}
}

func TestLocalSourceOnTwoNodes(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	for name, test := range map[string]func(*testing.T){
		"Readers": p.testReaders, "Remapping": p.testRemapping, "Failover": p.testFailover,
		"SecondSize": p.testSecondSize, "ReusedName": p.testReusedName,
	} {
		t.Run(name, func(t *testing.T) { t.Parallel(); test(t) })
	}
}

func (p pair) testReaders(t *testing.T) {
	c := p.home.camera(t, isLocal, small)
	var f *frame
	for _, w := range []writer{direct, byPut, ingested(ingest.Master), ingested(ingest.Durable)} {
		f = c.writeLocal(w)
	}
	c.wantByKey(p.home, f.key(), f.data)
	c.wantByKey(p.other, f.key(), f.data)
	c.wantByKey(p.other, f.name.Data("1x1"), nil)
	if c.write(func(c *camera, f *frame) error {
		_, err := p.other.db.PutFrame(t.Context(), f.name, map[string][]byte{size: f.data}, frames.PutOptions{})
		return err
	}).local {
		t.Error("another node keeps the pixels")
	}
	c.drain(c.consume(p.other))
	c.balance()
	c.wantByKey(p.other, f.key(), nil)
}

func (p pair) testRemapping(t *testing.T) {
	c := p.home.camera(t, isLocal, small)
	p.home.createCluster(t, "second", 1)
	before := c.writeLocal(direct)
	c.update(wire.UpdateMapping{Metadata: []byte(notLocal)})
	if c.write(direct).local || c.write(ingested(ingest.Master)).local {
		t.Error("the source is still local")
	}
	c.wantByKey(p.other, before.key(), before.data)
	c.update(wire.UpdateMapping{Metadata: []byte(isLocal)})
	c.writeLocal(ingested(ingest.Master))
	c.update(wire.UpdateMapping{Cluster: "second"})
	c.writeLocal(direct)
	if got, err := c.readers(p.home)["GetFramesFrom"](before.key()); !bytes.Equal(got, before.data) {
		t.Errorf("a frame of the former cluster is %.40q, %v", got, err)
	}
	c.update(wire.UpdateMapping{Cluster: "home"})
	c.writeLocal(ingested(ingest.Durable))
	consumer := c.consume(p.other)
	c.drain(consumer)
	must(t, consumer.Close())

	c.writeLocal(direct)
	c.update(wire.UpdateMapping{Cluster: "second"})
	c.writeLocal(direct)
	c.drain(c.consume(p.home))
	if got := c.counts(); got.Lost+got.Dropped+got.Waiting > 0 {
		t.Errorf("the counts are %+v", got)
	}
}

// The master changes while frames wait, and then dies while a consumer's credit is out.
func (p pair) testFailover(t *testing.T) {
	p.home.createCluster(t, "three", 3)
	c := p.home.cameraOn(t, "three", isLocal, small)
	replicate := func() {
		testkit.Until(t, "the replicas have everything", func() error {
			return c.cluster().Put(t.Context(), []frames.Pair{{Key: "fence", Value: []byte("x")}}, frames.PutOptions{Replicas: 2})
		})
	}
	before := c.writeLocal(direct)
	replicate()
	_, err := p.home.db.Client().FailoverCluster(t.Context(), "three", "", testkit.PollTimeout)
	must(t, err)
	replicate()
	c.writeLocal(ingested(ingest.Master))
	c.wantByKey(p.other, before.key(), before.data)
	consumer := c.consume(p.home)
	c.drain(consumer)

	taken := make(chan []*client.Frame, 1)
	go func() {
		got, _ := consumer.Take(patient(t), 1)
		taken <- got
	}()
	var pid int
	c.onMaster(func(rdb *redis.Client) (err error) {
		for field := range rdb.HGetAll(t.Context(), "framedb:group:"+string(c.source)).Val() {
			if field[0] == 'c' {
				pid, err = strconv.Atoi(rdb.InfoMap(t.Context(), "server").Item("Server", "process_id"))
				return err
			}
		}
		return errors.New("the consumer has no credit")
	})
	replicate()
	must(t, syscall.Kill(pid, syscall.SIGKILL))
	during := c.next()
	must(t, ingested(ingest.Master)(c, during)) // through the spool
	c.expect(during)
	got := <-taken
	if len(got) == 0 {
		t.Fatal("the waiting consumer gets no frame")
	}
	c.check(got[0])
	c.writeLocal(direct)
	c.drain(consumer)
	c.balance()
	testkit.Until(t, "the agent frees frames at the new master", testkit.Holds(func() bool { return !c.inRedis(frames.DescriptorKey(during.name)) }))
}

// A frame has one descriptor, which a write of another size must not replace.
func (p pair) testSecondSize(t *testing.T) {
	c := p.home.camera(t, isLocal, small)
	f := c.writeLocal(byPut)
	_, err := p.home.db.Client().WriteFrame(t.Context(), f.name, "1x1", "", 1, []byte("abc"))
	must(t, err)
	c.wantByKey(p.home, f.key(), f.data)
	c.wantByKey(p.home, f.name.Data("1x1"), []byte("abc"))
}

// A frame in Redis replaces a local one. When its data is gone, the former pixels must not return.
func (p pair) testReusedName(t *testing.T) {
	c := p.home.camera(t, isLocal, small)
	p.other.catchUp(t, p.home)
	replace := func(ttl time.Duration) *frame {
		f, later := c.writeLocal(direct), c.next()
		f.lost, later.name = true, f.name
		in := later.forIngestion()
		in.TTL = ttl
		results, err := p.other.db.StoreOnce(t.Context(), c.source, []ingest.Frame{in}, frames.PutOptions{})
		if err != nil || results[0].Error != nil {
			t.Fatalf("%+v, %v", results, err)
		}
		later.lost, c.waiting = true, append(c.waiting, later)
		return later
	}
	expired := replace(time.Millisecond)
	testkit.Until(t, "the data expires", testkit.Holds(func() bool { return !c.inRedis(expired.key()) }))
	if c.wantByKey(p.home, expired.key(), nil); t.Failed() {
		return
	}

	deleted := replace(0)
	testkit.Until(t, "the former frame is freed", testkit.Holds(func() bool { return !c.inRedis(frames.DescriptorKey(deleted.name)) }))
	c.onMaster(func(rdb *redis.Client) error { return rdb.Unlink(t.Context(), deleted.key()).Err() })
	c.write(direct)
	c.drain(c.consume(p.home))
	c.balance()
}

func TestLocalSourceLosesItsAgent(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	c := p.home.camera(t, isLocal, small)
	c.writeLocal(ingested(ingest.Durable))
	stored := c.write(func(c *camera, f *frame) error {
		_, err := p.home.db.StoreOnce(t.Context(), c.source, []ingest.Frame{f.forIngestion()}, frames.PutOptions{})
		return err
	})
	f := c.writeLocal(direct)
	consumer := c.consume(p.other)

	p.home.Kill()
	c.loseLocal()
	impatient, err := client.New(client.Config{Addrs: []string{p.other.SocketAddr()}, AddrsOnly: true, RetryFor: -1})
	must(t, err)
	defer impatient.Close()
	testkit.Until(t, "the node counts as dead", func() error {
		data, err := impatient.ReadFrame(t.Context(), c.source, "", f.key())
		if len(data) > 0 || !strings.Contains(fmt.Sprint(err), `node "home"`) {
			t.Fatalf("a reader gets %.40q, %v", data, err)
		} else if errors.Is(err, wire.ErrNotFound) {
			return nil
		}
		return err
	})
	c.write(direct) // without an agent
	c.drain(consumer)
	p.home.start(t)
	if c.balance(); stored.local || c.lost < 2 {
		t.Errorf("%d frames are lost", c.lost)
	}
	must(t, consumer.Close())

	// A consumer of the same node holds one frame during a restart, and another waits.
	c.writeLocal(direct)
	consumer = c.consume(p.home)
	held, err := consumer.Take(patient(t), len(c.waiting))
	must(t, err)
	f = c.writeLocal(byPut)
	must(t, p.home.Stop())
	p.home.start(t)
	for _, got := range held {
		c.check(got)
	}
	c.loseLocal()
	c.wantByKey(p.home, f.key(), nil)
	c.writeLocal(direct)
	c.drain(consumer)
	c.balance()
}

// The agent of a local source lives, but refuses the other one. That must not stop a consumer's
// other sources for good, nor use up the memory of their frames.
func TestLocalSourceBehindAnUnusableAPI(t *testing.T) {
	t.Parallel()
	tokens := filepath.Join(t.TempDir(), "tokens")
	must(t, os.WriteFile(tokens, []byte("ops admin only-this-node-knows-the-token-0123456789\n"), 0o600))
	p := newPair(t, "FRAMEDB_API_TOKENS_FILE="+tokens)
	far, near := p.home.camera(t, isLocal, small), p.other.camera(t, isLocal, small)
	p.other.catchUp(t, p.home)
	transport := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", p.other.Socket())
	}}
	defer transport.CloseIdleConnections()
	// This client seems to be on another machine, so it gets copies.
	remote, err := client.New(client.Config{Addrs: []string{"other:80"}, AddrsOnly: true, HTTPClient: &http.Client{Transport: transport}})
	must(t, err)
	defer remote.Close()
	consumer, err := remote.Consume(t.Context(), client.Consume{Sources: []string{string(far.source), string(near.source)}, Group: "both", KeepLast: 1000})
	must(t, err)
	defer consumer.Close()
	_, err = remote.RemoveGroup(t.Context(), wire.GroupName(near.source))
	must(t, err)
	receive := func(last *frame) {
		for done := false; !done; {
			batch, err := consumer.Take(patient(t), 10)
			must(t, err)
			for _, got := range batch {
				done = done || got.Key == last.key() && bytes.Equal(got.Data, last.data)
			}
		}
	}
	receive(near.writeLocal(direct)) // from now on, the agent reads whole batches
	far.writeLocal(direct)
	near.writeLocal(direct)
	receive(near.writeLocal(direct))

	far.update(wire.UpdateMapping{Metadata: []byte(notLocal)})
	receive(far.write(direct))
	must(t, consumer.Close())
	p.other.awaitUse(t, "used_bytes", small) // the history has one frame
}
