package ingest

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

func TestBufferCapacityWastesLittleMemory(t *testing.T) {
	for n := 0; n < ingest.MaxBytes; n += 1 + n/100 {
		if c := capacity(n); c < n || c-n > min(max(n/4, pageSize), growthStep) || capacity(c) != c {
			t.Errorf("capacity(%d) = %d", n, c)
		}
	}
}

func TestPoolReusesAndUnmapsBuffers(t *testing.T) {
	p := bufferPool{limit: 8 << 20}
	b := p.get(5)
	copy(b.data, "frame")
	for n := 1000; n < 8<<20; n += n / 2 {
		if b = p.grow(b, n); string(b.data[:5]) != "frame" || len(b.data) != capacity(n) || p.bytes > p.limit {
			t.Fatalf("grown to %d: %q, %d bytes, %d mapped", n, b.data[:5], len(b.data), p.bytes)
		}
	}
	p.put(b)
	if b = p.get(len(b.data)); string(b.data[:5]) != "frame" {
		t.Error("the idle buffer was not reused")
	}
	p.put(b)
	b = p.get(1 << 20)
	if p.trim(time.Now().Add(time.Hour)); p.bytes != 1<<20 {
		t.Errorf("%d bytes are mapped after trim", p.bytes)
	}
	p.close()
	if p.put(b); p.bytes != 0 || p.mappings != 0 {
		t.Errorf("%d bytes remain in %d mappings", p.bytes, p.mappings)
	}
}

// TestPendingFrameBuffersAreNotReused acknowledges frames long before they are
// written, from memory and by way of the spool.
func TestPendingFrameBuffersAreNotReused(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	const frames = 60
	for name, spill := range map[string]time.Duration{"memory": time.Minute, "spool": time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fx := newFixture(t, func(c *Config) { c.SpillAfter = spill })
			g := &gatedDestination{Destination: fx.memory, closed: make(chan struct{})}
			target := fx.target("rack-1")
			target.Destination = g
			fx.routes.set(source, Settings{}, target)
			var all []ingest.Frame
			for n := range frames {
				data := bytes.Repeat([]byte(fmt.Sprintf("%04d", n)), 10<<10)
				f := ingest.Frame{Key: wire.NewFrameKey(source, 1, 1, uint64(n)), Sizes: []ingest.Size{{Name: "1x1", Data: data}}}
				all = append(all, f)
				var stream bytes.Buffer
				if err := f.Write(&stream); err != nil {
					t.Fatal(err)
				}
				if err := fx.service.FromStream(t.Context(), source, &stream, received, func(r ingest.Result) error {
					if r.Error != nil {
						return r.Error
					}
					return nil
				}); err != nil {
					t.Fatal(err)
				}
				if n == frames/2 {
					g.set(func() { close(g.closed); g.closed = nil })
				}
			}
			fx.idle()
			for _, f := range all {
				if err := fx.checkStored(f, "1"); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}

// A slow write can succeed, and release its frames, while they wait for room in the spool.
func TestReleasedFrameIsNotRequeued(t *testing.T) {
	waiting := &entry{}
	l := partition{spooling: true, full: wire.ErrDiskFull, spill: []*entry{{finished: true}, waiting}}
	if l.drainsLocked(false); len(l.queue) != 1 || l.queue[0] != waiting {
		t.Errorf("queue %v", l.queue)
	}
}
