package ingest

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

// bitmap returns a PNM of about n bytes.
func bitmap(n int) []byte {
	return append(fmt.Appendf(nil, "P5 1000 %d 255 ", n/1000), make([]byte, n/1000*1000)...)
}

// watermark records the most memory that was granted or mapped during a write.
type watermark struct {
	Destination
	service *Service
	peak    atomic.Int64
}

func (w *watermark) Store(ctx context.Context, batch frames.Lane, opts frames.PutOptions) ([]frames.Stored, error) {
	used, pool := w.service.memory.inUse(), &w.service.memory.pool
	pool.mu.Lock()
	used = max(used, pool.bytes)
	pool.mu.Unlock()
	if used > w.peak.Load() {
		w.peak.Store(used)
	}
	return w.Destination.Store(ctx, batch, opts)
}

// heapAllocated returns the cumulative bytes of large heap objects. Small ones are left
// out because polling allocates them for as long as a test takes.
func heapAllocated() uint64 {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	for _, class := range m.BySize {
		m.TotalAlloc -= uint64(class.Size) * class.Mallocs
	}
	return m.TotalAlloc
}

// All entrances and the spool carry more than the limit at once. The test
// is not parallel because it measures the heap.
func TestIngestPathsShareMemoryLimit(t *testing.T) {
	testkit.Slow(t)
	const bound, one, each = 24 << 20, 5_000_000, 5
	fx := newFixture(t, func(c *Config) { c.MemoryBytes = bound })
	fx.service.memory.maxWait = time.Hour
	mark := &watermark{Destination: fx.memory, service: fx.service}
	target := fx.target("rack-1")
	target.Destination = mark
	fx.routes.set(source, Settings{}, target)
	dir, large := t.TempDir(), t.TempDir()
	var stops []func()
	for i := range each {
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprint(i)), bitmap(one+i), 0o600); err != nil {
			t.Fatal(err)
		}
		fx.rdb().LPush(t.Context(), "q", bitmap(one+1000*(i+20)))
		fx.rdb().Do(t.Context(), "XADD", "x", "*", frameField, bitmap(one))
	}
	if err := os.WriteFile(filepath.Join(large, "all"), bytes.Repeat(bitmap(one), each), 0o600); err != nil {
		t.Fatal(err)
	}
	at := time.Now()
	var work sync.WaitGroup
	data := bitmap(one)
	before := heapAllocated()
	for _, level := range []ingest.Level{master, master, received, durable} {
		work.Go(func() {
			r := io.LimitReader(&repeatReader{data: data}, each*int64(len(data)))
			if err := fx.service.FromImages(t.Context(), source, r, level, func(r ingest.Result) error { return asError(r.Error) }); err != nil {
				t.Error(err)
			}
		})
	}
	stops = append(stops, fx.fetching(Input{Kind: InputStream, Cluster: "c1", Key: "x"}))
	stops = append(stops, fx.fetching(Input{Kind: InputList, Cluster: "c1", Key: "q"}), fx.fetching(Input{Kind: InputDirectory, Path: dir}))
	d := (&Fetcher{Service: fx.service, Source: source, Input: Input{Kind: InputDirectory, Path: large}, now: func() time.Time { at = at.Add(truncatedFileDelay); return at }}).open(fx.service.log)
	defer d.close()
	fx.eventually("the large file is taken", func() error {
		if n, err := d.fetch(t.Context()); n != 1 || err != nil {
			return fmt.Errorf("it is not, %v", err)
		}
		return nil
	})
	work.Wait()
	fx.eventually("all are taken", func() error {
		if n := fx.metric("frames_total"); n != 8*each {
			return fmt.Errorf("%v of %d frames", n, 8*each)
		}
		return nil
	})
	for _, stop := range stops {
		stop()
	}
	fx.idle()
	fx.memoryIsReleased()
	if n := heapAllocated() - before; n >= each*one {
		t.Errorf("%d bytes were allocated on the heap", n)
	}
	if peak := mark.peak.Load(); peak > bound {
		t.Errorf("%d bytes were in memory, with a bound of %d and pictures of %d", peak, bound, one)
	}
}

func asError(e *wire.Error) error {
	if e == nil {
		return nil
	}
	return e
}

// Partly read pictures must not deadlock when together they hold all memory.
func TestGrowingPicturesDoNotDeadlock(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, func(c *Config) { c.MemoryBytes = 1 << 20 })
	var work sync.WaitGroup
	for range 30 {
		work.Go(func() {
			if err := fx.service.FromImages(t.Context(), source, bytes.NewReader(bitmap(600_000)), master, func(r ingest.Result) error { return asError(r.Error) }); err != nil {
				t.Error(err)
			}
		})
	}
	work.Wait()
	fx.memoryIsReleased()
}

func TestOversizedStreamFrameNeedsNoMemory(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, nil)
	huge := ingest.Frame{Sizes: []ingest.Size{{Name: "1x1", Data: make([]byte, wire.MaxFrame+1)}}}
	r := io.MultiReader(bytes.NewReader(huge.Append(nil)), bytes.NewReader(huge.Sizes[0].Data))
	all := fx.service.memory.try(fx.service.memory.share)
	defer all.Release()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := fx.service.FromStream(ctx, source, r, master, func(r ingest.Result) error { return asError(r.Error) }); !isCode(err, wire.CodeTooLarge) {
		t.Error(err)
	}
}

func FuzzBulkStrings(f *testing.F) {
	for _, seed := range []string{"*0\r\n", "*1\r\n$3\r\n1-0\r\n", "-WRONGTYPE\r\n", "$-1\r\n", "$9\r\nab"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		bulkStrings(b)
		if got, err := bulkStrings(fmt.Appendf(nil, "*1\r\n$%d\r\n%s\r\n", len(b), b)); err != nil || len(got) != 1 || !bytes.Equal(got[0], b) {
			t.Errorf("%q, %v", got, err)
		}
	})
}
