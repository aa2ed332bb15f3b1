package localsources

import (
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

func TestSharedMemoryIsFull(t *testing.T) {
	t.Parallel()
	n := newNode(t, "home", nil)
	t.Run("RunPauses", n.testRunPauses)
	hog := n.camera(t, isLocal, large)
	for range largeThatFit {
		hog.writeLocal(direct)
	}
	t.Run("Writers", n.testWritersUseRedis)
	t.Run("OneNameTwice", n.testOneNameTwice)
	t.Run("RunGoesOn", n.testRunGoesOn)
	hog.drain(hog.consume(n))
	hog.writeLocal(direct)
}

// startRun writes frames in the background. wait returns the run's result.
func (c *camera) startRun(count int) (all []*frame, wait func() error) {
	run, err := c.home.db.Run(patient(c.t), c.source, client.RunOptions{})
	must(c.t, err)
	for range count {
		all = append(all, c.next())
	}
	var writing errgroup.Group
	writing.Go(func() error {
		for _, f := range all {
			if err := run.Put(f.forIngestion()); err != nil {
				return err
			}
		}
		return run.Finish(nil)
	})
	c.t.Cleanup(func() { writing.Wait() })
	return all, writing.Wait
}

// The run waits for its slow group instead of filling Redis.
func (n *node) testRunPauses(t *testing.T) {
	c := n.camera(t, isLocal, large)
	consumer := c.consume(n)
	c.writeLocal(direct) // the agent has allocated its memory
	c.drain(consumer)
	declined := n.metric(t, "declined_total")
	all, wait := c.startRun(largeThatFit + 4)
	testkit.Until(t, "the run is refused repeatedly", testkit.Holds(func() bool { return n.metric(t, "declined_total") >= declined+4 }))
	for _, f := range all {
		if c.inRedis(f.key()) {
			t.Errorf("%s is in Redis", f.key())
		}
	}
	c.waiting = all
	c.drain(consumer)
	must(t, wait())
	c.balance()
	_, err := n.db.Client().RemoveMapping(t.Context(), c.source, wire.NodeTag(n.name))
	must(t, err)
	n.awaitUse(t, "local_bytes", 0)
}

// Waiting would not help if other frames fill the memory.
func (n *node) testRunGoesOn(t *testing.T) {
	c := n.camera(t, isLocal, large)
	consumer := c.consume(n)
	all, wait := c.startRun(3)
	c.waiting = all
	c.drain(consumer)
	must(t, wait())
	c.balance()
}

func (n *node) testWritersUseRedis(t *testing.T) {
	c := n.camera(t, isLocal, large)
	rawCamera := func(c *camera, f *frame) error { return c.send(ingest.Level{NoSpool: true}, f.forIngestion()) }
	for _, metadata := range []string{isLocal, notLocal} {
		c.update(wire.UpdateMapping{Metadata: []byte(metadata)})
		consumer := c.consume(n)
		for i, w := range []writer{direct, byPut, ingested(ingest.Master), ingested(ingest.Durable), rawCamera} {
			if c.write(w).local {
				t.Errorf("writer %d: the frame is local", i)
			}
		}
		c.drain(consumer)
		must(t, consumer.Close())
	}
	c.balance()
}

// One batch has a tiny frame, which fits, and then a larger one with the same name.
func (n *node) testOneNameTwice(t *testing.T) {
	c := n.camera(t, isLocal, small)
	first, second := c.next(), c.next()
	first.data, second.name = first.data[:100], first.name
	must(t, c.send(ingest.Level{}, first.forIngestion(), second.forIngestion()))
	c.wantByKey(n, second.key(), second.data)
}
