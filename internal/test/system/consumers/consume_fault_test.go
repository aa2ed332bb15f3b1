package consumers

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"runtime/debug"
	"strconv"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// warm passes frames through a consumer until they come in shared memory.
func warm(p *agenttest.Pipeline, c *client.Consumer) {
	testkit.Eventually(p.T, func() error {
		p.Write(1)
		f := agenttest.WantBatch(p.T, c, int(p.N))[0]
		shared := writeFaults(f.Data)
		if err := f.Ack(p.T.Context()); err != nil || shared {
			return err
		}
		return errors.New("frames are copied")
	})
}

// writeFaults reports whether a write into data is refused, as in shared memory.
func writeFaults(data []byte) (faults bool) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() { faults = recover() != nil }()
	data[0]++
	return false
}

// consumeByLink connects through a symbolic link to the agent's directory. Without the link
// the consumer finds no agent.
func consumeByLink(p *agenttest.Pipeline, in client.Consume) (c *client.Consumer, link string) {
	link = filepath.Join(p.Dir, "link")
	if err := os.Symlink(p.Dir, link); err != nil {
		p.T.Fatal(err)
	}
	db, err := client.Open(p.T.Context(), client.Config{Addrs: []string{"unix://" + link + "/agent.sock"}, AddrsOnly: true, RetryFor: time.Minute})
	if err != nil {
		p.T.Fatal(err)
	}
	p.T.Cleanup(func() { db.Close() })
	return (&agenttest.Pipeline{Agent: p.Agent, DB: db}).Consume(p.T.Context(), in), link
}

// The agent is killed while a consumer holds eight frames, and the consumer expires before
// it can reconnect. Another consumer gets the frames. Their bytes do not change, and no
// count is decremented twice.
func TestSoakConsumerExpiresDuringAgentOutage(t *testing.T) {
	t.Parallel()
	delay := testkit.Times(t, "agent back to frames at another consumer")
	testkit.Repeat(t, func(t *testing.T) {
		p := agenttest.NewPipeline(t)
		in := client.Consume{Group: "recorder", KeepLast: 1000, ManualAck: true}
		first, link := consumeByLink(p, in)
		warm(p, first)
		observer := p.Consume(t.Context(), client.Consume{Group: "witness", KeepLast: 1000, ManualAck: true})
		var numbers []int
		for range 8 {
			p.Write(1)
			numbers = append(numbers, int(p.N))
		}
		held := agenttest.WantBatch(t, first, numbers...)
		os.Remove(link)
		p.Kill()
		testkit.Outage(t, 20*time.Second)
		p.StartReady()
		back := time.Now()
		again := agenttest.WantBatch(t, p.Consume(t.Context(), in), numbers...)
		delay(time.Since(back))
		os.Symlink(p.Dir, link)
		for i, f := range held {
			if !bytes.Equal(f.Data, again[i].Data) || f.ID != again[i].ID || again[i].Deliveries != 2 {
				t.Errorf("%s with %q came again as %+v", f.ID, f.Data, again[i].ConsumedFrame)
			}
			if err := errors.Join(f.Ack(t.Context()), again[i].Ack(t.Context())); err != nil {
				t.Fatal(err)
			}
		}
		agenttest.WantBatch(t, observer, numbers...) // a second decrement would have deleted them
	})
}

func TestConsumerWithoutAgentTimesOutAndCloses(t *testing.T) {
	t.Parallel()
	p := agenttest.NewPipeline(t)
	c := p.Consume(t.Context(), client.Consume{})
	p.Kill()
	for range 3 {
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		if _, err := c.Take(ctx, 1); err == nil {
			t.Error("a frame came")
		}
		cancel()
	}
	c.Close()
}

// More frames than a program may pin pass through shared memory, each acknowledged by itself.
func TestAckReleasesSharedMemory(t *testing.T) {
	t.Parallel()
	p := agenttest.NewPipeline(t, "FRAMEDB_SHARED_MEMORY_BYTES="+strconv.Itoa(64<<20))
	c := p.Consume(t.Context(), client.Consume{ManualAck: true})
	warm(p, c)
	for n := range uint64(20) {
		if _, err := p.DB.PutFrame(t.Context(), wire.NewFrameKey("cam-1", 1, 0, n), map[string][]byte{"8x8": make([]byte, 1<<20)}, frames.PutOptions{}); err != nil {
			t.Fatal(err)
		}
		got, err := c.Take(t.Context(), 1)
		if err == nil {
			err = got[0].Ack(t.Context())
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if n := p.Metric(`framedb_shared_memory_reads_total{result="quota"}`); n != "0" {
		t.Errorf("%s frames were copied because the consumer had pinned too much", n)
	}
}
