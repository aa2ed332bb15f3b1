package consumers

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// The agent reads an unshared frame from Redis once for all groups. A view of it stays
// valid even after the agent is killed.
func TestConsumersShareTheNodesMemory(t *testing.T) {
	t.Parallel()
	p := agenttest.NewPipeline(t)
	picture := func(n uint64) []byte { return bytes.Repeat(fmt.Append(nil, n, " "), 50_000) }
	write := func() {
		t.Helper()
		p.N++
		if _, err := p.DB.PutFrame(t.Context(), wire.NewFrameKey("cam-1", 0, 0, p.N), map[string][]byte{"8x8": picture(p.N)}, frames.PutOptions{NoShare: true}); err != nil {
			t.Fatal(err)
		}
	}
	one := p.Consume(t.Context(), client.Consume{Group: "one", KeepLast: 100})
	two := p.Consume(t.Context(), client.Consume{Group: "two", KeepLast: 100, ManualAck: true})
	take := func(c *client.Consumer) *client.Frame {
		t.Helper()
		got, err := c.Take(t.Context(), 1)
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(got[0].Data, picture(number(t, got[0]))) {
			t.Errorf("%s is not what was written", got[0].ID)
		}
		return got[0]
	}
	both := func() {
		t.Helper()
		write()
		take(one)
		if err := take(two).Ack(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	testkit.Eventually(t, func() error { // frames are copied until shared memory is allocated
		both()
		servedBefore, filledBefore := p.SharedReads()
		for range 10 {
			both()
		}
		if served, filled := p.SharedReads(); served-servedBefore != 20 || filled-filledBefore != 10 {
			return fmt.Errorf("10 frames were served %d times and read from Redis %d times", served-servedBefore, filled-filledBefore)
		}
		return nil
	})

	write()
	held := take(two)
	data := held.Data
	p.Kill()
	p.StartReady()
	for range 3 {
		both()
	}
	if !bytes.Equal(data, picture(p.N-3)) {
		t.Error("the frame has changed under its consumer")
	}
	if err := held.Ack(t.Context()); err != nil {
		t.Fatal(err)
	}
}

func number(t *testing.T, f *client.Frame) uint64 {
	t.Helper()
	key, _, ok := wire.ParseDataKey(f.Key)
	if !ok {
		t.Fatalf("%q is no key", f.Key)
	}
	return key.Number
}
