package localsources

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/framewrite"
	"github.com/framedb/framedb/internal/memory/redismaster"
	"github.com/framedb/framedb/internal/memory/sharedmem"
	"github.com/framedb/framedb/internal/test/testkit"
)

func TestWritersMeetFaults(t *testing.T) {
	t.Parallel()
	n := newNode(t, "home", nil)
	t.Run("WriterDies", n.testWriterDies)
	t.Run("AgentEndsAfterOffer", n.testAgentEndsAfterOffer)
	t.Run("Spool", n.testSpool)
	t.Run("RunLosesAgent", n.testRunLosesAgent)
}

// offer offers a frame in an outbox of the given length, which can shrink. It returns the
// connection, and the descriptor if the agent keeps the frame.
func (c *camera) offer(f *frame, use sharedmem.Use, length int) (*net.UnixConn, string) {
	c.t.Helper()
	fd, err := unix.MemfdCreate("outbox", unix.MFD_ALLOW_SEALING|unix.MFD_CLOEXEC)
	must(c.t, err)
	defer unix.Close(fd)
	_, err = unix.Write(fd, f.data[:length])
	must(c.t, err)
	nc, err := net.DialUnix("unixpacket", nil, &net.UnixAddr{Name: sharedmem.SocketPath(c.home.Socket())})
	must(c.t, err)
	c.t.Cleanup(func() { nc.Close() })
	packet := make([]byte, sharedmem.MaxPacket)
	nc.Write((&sharedmem.Hello{Version: sharedmem.Version | sharedmem.FeatureWriters}).Append(nil))
	_, err = nc.Read(packet)
	must(c.t, err)
	offer := sharedmem.Offer{Use: use, Cluster: wire.ClusterName(c.home.name), Values: []sharedmem.Value{{Key: f.key(), Length: uint32(len(f.data))}}}
	nc.WriteMsgUnix(offer.Append(nil), unix.UnixRights(fd), nil)
	var kept sharedmem.Kept
	if n, err := nc.Read(packet); err == nil && use == sharedmem.ForKeeping {
		must(c.t, kept.Parse(packet[:n]))
	}
	return nc, kept.Descriptor
}

// store stores a frame's pixels, or the descriptor if there is one.
func (c *camera) store(f *frame, descriptor string) {
	c.t.Helper()
	pairs := []frames.Pair{{Key: f.name.Count(), Value: []byte("1")}, {Key: f.key(), Value: f.data}}
	if descriptor != "" {
		pairs[1] = frames.Pair{Key: frames.DescriptorKey(f.name), Value: []byte(descriptor)}
	}
	_, err := framewrite.StoreAnnounced(c.t.Context(), (*redismaster.Client)(c.cluster()), pairs, frames.Announcement{Frame: f.name, Sizes: []string{size}}, framewrite.Options{})
	must(c.t, err)
	c.expect(f)
}

func (n *node) testWriterDies(t *testing.T) {
	c := n.camera(t, isLocal, small)
	consumer := c.consume(n)
	c.writeLocal(direct)
	for _, use := range []sharedmem.Use{sharedmem.ForKeeping, sharedmem.ForConsumers} {
		unwritten, _ := c.offer(c.next(), use, small)
		unwritten.Close()

		f := c.next()
		stalled, descriptor := c.offer(f, use, small)
		c.store(f, descriptor)
		c.drain(consumer)
		stalled.Close()

		f = c.next()
		uncommitted, descriptor := c.offer(f, use, small)
		c.store(f, descriptor)
		uncommitted.Close()

		f = c.next()
		if _, descriptor := c.offer(f, use, small/2); descriptor != "" {
			t.Error("the agent keeps a frame whose outbox has shrunk")
		}
		c.store(f, "")
		c.drain(consumer)
	}
	c.balance()
	n.awaitUse(t, "local_bytes", 0)
}

// pauseWrites makes the master hold back writes until resume is called.
func (c *camera) pauseWrites() (resume func()) {
	ctx := c.t.Context()
	c.onMaster(func(rdb *redis.Client) error { return rdb.Do(ctx, "CLIENT", "PAUSE", 600_000, "WRITE").Err() })
	return func() { c.onMaster(func(rdb *redis.Client) error { return rdb.ClientUnpause(ctx).Err() }) }
}

// startHeldWrite starts to write a frame, and waits until the paused master holds it back.
func (c *camera) startHeldWrite(f *frame) *errgroup.Group {
	c.t.Helper()

	// Cluster.Redis borrows the writer's connection for a moment. A write in that moment would
	// dial another connection, and be held back while it checks the Lua library.
	var master *redis.Client
	c.onMaster(func(rdb *redis.Client) error {
		master = rdb
		return nil
	})

	writing := new(errgroup.Group)
	writing.Go(func() error { return direct(c, f) })

	testkit.Until(c.t, "the master holds back the write", func() error {
		clients, err := master.ClientList(c.t.Context()).Result()
		if err == nil && !strings.Contains(clients, "cmd=mset") {
			return fmt.Errorf("got these clients, want one in MSET:\n%s", clients)
		}
		return err
	})
	return writing
}

func (n *node) testAgentEndsAfterOffer(t *testing.T) {
	c := n.camera(t, isLocal, small)
	consumer := c.consume(n)
	for _, metadata := range []string{isLocal, notLocal} {
		c.update(wire.UpdateMapping{Metadata: []byte(metadata)})
		testkit.Until(t, "the writer gives the agent its frames", testkit.Holds(func() bool {
			written := n.metric(t, "written_total")
			local := c.write(direct).local
			c.drain(consumer)
			return n.metric(t, "written_total") > written && local == (metadata == isLocal)
		}))
		f, resume := c.next(), c.pauseWrites()
		writing := c.startHeldWrite(f)
		n.Kill()
		resume()
		must(t, writing.Wait())
		c.expect(f)
		n.start(t)
		c.loseLocal()
		c.write(direct)
		c.drain(consumer)
	}

	// The next agent gives the same memory to another frame before the descriptor is stored.
	c.update(wire.UpdateMapping{Metadata: []byte(isLocal)})
	f := c.next()
	_, descriptor := c.offer(f, sharedmem.ForKeeping, small)
	must(t, n.Stop())
	n.start(t)
	c.writeLocal(direct)
	c.store(f, descriptor)
	if f.lost = f.local; f.lost {
		c.wantByKey(n, f.key(), nil)
	}
	c.write(direct)
	c.drain(consumer)
	c.balance()
}

// The spool has the pixels of a local source, so its frames outlast the agent.
func (n *node) testSpool(t *testing.T) {
	c := n.camera(t, isLocal, small)
	c.writeLocal(ingested(ingest.Master))
	resume, spooled := c.pauseWrites(), []*frame{c.next(), c.next(), c.next()}
	for _, f := range spooled {
		must(t, ingested(ingest.Master)(c, f))
	}
	n.Kill()
	c.loseLocal()
	c.onMaster(func(rdb *redis.Client) error { // a write of the dead agent must not be left
		if strings.Contains(rdb.ClientList(t.Context()).Val(), "cmd=mset") {
			return rdb.ClientKillByFilter(t.Context(), "TYPE", "normal").Err()
		}
		return nil
	})
	resume()
	n.start(t)
	for _, f := range spooled {
		c.expect(f)
	}
	c.drain(c.consume(n))
	c.balance()
}

func (n *node) testRunLosesAgent(t *testing.T) {
	c := n.camera(t, isLocal, small)
	consumer := c.consume(n)
	run, err := n.db.Run(patient(t), c.source, client.RunOptions{})
	must(t, err)
	defer run.Abort(nil)
	inRun := func(_ *camera, f *frame) error { return run.Put(f.forIngestion()) }
	c.writeLocal(inRun)
	n.Kill()
	n.start(t)
	c.loseLocal()
	c.write(inRun)
	c.drain(consumer)
	c.balance()
	if err := run.Finish(nil); !errors.Is(err, client.ErrRunFailed) {
		t.Errorf("the run has lost a frame, and ends with %v", err)
	}
}
