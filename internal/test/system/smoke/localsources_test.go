package smoke

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestLocalSourceKeepsItsPixelsOutOfRedis(t *testing.T) {
	t.Parallel()
	p, ctx := agenttest.NewPipeline(t, "FRAMEDB_SHARED_MEMORY_BYTES=67108864"), t.Context()
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(p.DB.Client().CreateMapping(ctx, "near", wire.CreateMapping{NodeTag: "node-1", Metadata: []byte(`{"groups":true,"local_source":true}`)}))
	consumer, err := p.DB.Client().Consume(ctx, client.Consume{Sources: []string{"near"}, Group: "g", KeepLast: 100})
	must(nil, err)
	defer consumer.Close()
	redis, _, err := p.DB.Cluster(ctx, "near")
	must(nil, err)
	name := func(n uint64) wire.FrameKey { return wire.NewFrameKey("near", 0, 0, n) }
	pixels := func(n uint64) []byte { return bytes.Repeat([]byte{byte(n)}, 8<<20) }
	n := uint64(0)
	write := func() (local bool) {
		t.Helper()
		n++
		must(p.DB.PutFrame(ctx, name(n), map[string][]byte{"8x8": pixels(n)}, frames.PutOptions{}))
		size, err := redis.Footprint(ctx, name(n).Data("8x8"))
		must(nil, err)
		return size == 0
	}
	take := func(want uint64) *client.Frame {
		t.Helper()
		got, err := consumer.Take(ctx, 1)
		if must(nil, err); got[0].Key != name(want).Data("8x8") || !bytes.Equal(got[0].Data, pixels(want)) {
			t.Fatalf("got %s with %d bytes, want frame %d", got[0].Key, len(got[0].Data), want)
		}
		return got[0]
	}
	writeLocal := func() { // a busy agent may decline
		t.Helper()
		testkit.Eventually(t, func() error {
			if write() {
				return nil
			}
			must(nil, take(n).Ack(ctx))
			return errors.New("the pixels are in Redis")
		})
	}

	writeLocal()
	first, key := n, name(n).Data("8x8")
	batch, err := p.DB.GetFramesFrom(ctx, "near", []string{key})
	if must(nil, err); !bytes.Equal(batch.Frames[0].Data, pixels(n)) {
		t.Error("a reader by key does not get the pixels")
	}
	if data, err := p.DB.Client().ReadFrame(ctx, "near", "", key); !bytes.Equal(data, pixels(n)) {
		t.Errorf("the agent gives %d bytes, %v", len(data), err)
	}
	if list, _, err := redis.List(ctx, "near", "", 0); len(list) == 0 || list[len(list)-1].Sizes["8x8"] != 8<<20 {
		t.Errorf("the listing is %v, %v", list, err)
	}
	for range 6 {
		write()
	}
	if write() {
		t.Error("a frame is local although shared memory is full")
	}
	for i := first; i <= n; i++ {
		must(nil, take(i).Ack(ctx))
	}
	testkit.Eventually(t, func() error {
		if size, err := redis.Footprint(ctx, frames.DescriptorKey(name(first))); size > 0 || err != nil {
			return fmt.Errorf("the descriptor of a deleted frame has %d bytes, %v", size, err)
		}
		return nil
	})

	if _, err := p.DB.PutFrame(ctx, name(200), map[string][]byte{"8x8": {1}}, frames.PutOptions{Replicas: 1}); !errors.Is(err, wire.ErrConflict) {
		t.Errorf("waiting for replicas: %v", err)
	}
	if _, body := p.Call("PATCH", "/v1/clusters/c1", `{"backup":true}`); !strings.Contains(fmt.Sprint(body), "local source near") {
		t.Errorf("turning backup on: %v", body)
	}

	writeLocal()
	p.Kill()
	p.StartReady()
	testkit.Eventually(t, func() error {
		if _, err := p.DB.Client().ReadFrame(ctx, "near", "", name(n).Data("8x8")); !errors.Is(err, wire.ErrNotFound) {
			return fmt.Errorf("a frame of the ended agent: %v", err)
		}
		return nil
	})
	write()
	if f := take(n); f.Dropped != 1 {
		t.Errorf("the frame after a lost one reports %d", f.Dropped)
	}
}
