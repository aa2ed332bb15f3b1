package ingest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"image"
	"image/png"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

// fetching runs a fetcher until the returned function is called.
func (fx *fixture) fetching(in Input) (stop func()) {
	fx.t.Helper()
	f := &Fetcher{Service: fx.service, Source: source, Input: in, Queues: fx.cluster}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() { defer close(done); f.Run(ctx) }()
	stop = sync.OnceFunc(func() { cancel(); <-done })
	fx.t.Cleanup(stop)
	return stop
}

func encoded(fs ...ingest.Frame) string {
	var w bytes.Buffer
	for i := range fs {
		fs[i].Write(&w)
	}
	return w.String()
}

// picture is a PNG of 4x3.
func picture() []byte {
	var b bytes.Buffer
	if err := png.Encode(&b, image.NewGray(image.Rect(0, 0, 4, 3))); err != nil {
		panic(err)
	}
	return b.Bytes()
}

func (fx *fixture) stored(from, to int) {
	fx.t.Helper()
	for n := from; n < to; n++ {
		fx.eventually(fmt.Sprint("frame ", n), func() error { return fx.checkStored(frame(source, n), "1") })
	}
}

func (fx *fixture) length(key string, want int64) {
	fx.t.Helper()
	fx.eventually(key, func() error {
		kind := fx.rdb().Type(fx.t.Context(), key).Val()
		n := int64(0)
		switch kind {
		case "list":
			n = fx.rdb().LLen(fx.t.Context(), key).Val()
		case "stream":
			n = fx.rdb().XLen(fx.t.Context(), key).Val()
		}
		if n != want {
			return fmt.Errorf("it has %d elements, want %d", n, want)
		}
		return nil
	})
}

func TestFetcherReportsStatus(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	fx := newFixture(t, nil)
	dir := filepath.Join(t.TempDir(), "in")
	f := &Fetcher{Service: fx.service, Source: source, Input: Input{Kind: InputDirectory, Path: dir}}
	ctx, cancel := context.WithCancel(t.Context())
	var work sync.WaitGroup
	work.Go(func() { f.Run(ctx) })
	defer work.Wait()
	defer cancel()
	fx.eventually("there is no directory", func() error {
		if st := f.Status(); !errors.Is(st.Trouble, os.ErrNotExist) {
			return fmt.Errorf("status %+v", st)
		}
		return nil
	})
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "a.png"), picture()[:20], 0o600); err != nil {
		t.Fatal(err)
	}
	fx.eventually("a file is no frame", func() error {
		if st := f.Status(); st.Trouble != nil || st.Refused != 1 || !strings.HasPrefix(st.Refusal.Error(), "a.png: ") {
			return fmt.Errorf("status %+v", st)
		}
		return nil
	})
}

func TestQueueInputReadsList(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, nil)
	rdb := fx.rdb()
	ctx := t.Context()
	stop := fx.fetching(Input{Kind: InputList, Cluster: "c1", Key: "q"})
	for n := range 100 {
		rdb.LPush(ctx, "q", encoded(frame(source, n)))
	}
	fx.stored(0, 100)
	rdb.LPush(ctx, "q", "nonsense", encoded(frame("cam-2", 1)), encoded(frame(source, 100)))
	fx.stored(100, 101)
	fx.length("q:bad", 2)
	fx.length("q", 0)
	fx.length("q:taken:agent", 0)
	stop()
	// The agent crashed once after storing an element and once before. Acknowledged frames do
	// not return.
	if _, err := fx.cluster.Decrement(ctx, "", []wire.Decrement{{Key: frame(source, 0).Key.Count(), By: 1, Sizes: []string{"1x1", "2x2"}}}); err != nil {
		t.Fatal(err)
	}
	rdb.LPush(ctx, "q:taken:agent", encoded(frame(source, 0)), encoded(frame(source, 101)))
	rdb.LPush(ctx, "q", encoded(frame(source, 102)))
	fx.fetching(Input{Kind: InputList, Cluster: "c1", Key: "q"})
	fx.stored(101, 103)
	fx.length("q:taken:agent", 0)
	if fx.checkStored(frame(source, 0), "1") == nil {
		t.Error("a frame that was counted down is back")
	}
}

// queueKinds are the kinds of queues, each with what adds to the queue "q".
func queueKinds(t *testing.T) map[InputKind]func(*redis.Client, string) error {
	return map[InputKind]func(*redis.Client, string) error{
		InputList: func(rdb *redis.Client, f string) error { return rdb.LPush(t.Context(), "q", f).Err() },
		InputStream: func(rdb *redis.Client, f string) error {
			return rdb.XAdd(t.Context(), &redis.XAddArgs{Stream: "q", Values: []string{frameField, f}}).Err()
		},
	}
}

// TestQueueInputResumesAfterServerRestart: Redis comes back as another
// process at the same address, while the fetcher has a connection to the first.
func TestQueueInputResumesAfterServerRestart(t *testing.T) {
	t.Parallel()
	for kind, add := range queueKinds(t) {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			fx := newFixture(t, nil)
			fx.fetching(Input{Kind: kind, Cluster: "c1", Key: "q"})
			for n := range 2 {
				if err := add(fx.rdb(), encoded(frame(source, n))); err != nil {
					t.Fatal(err)
				}
				fx.stored(n, n+1)
				fx.redis.Servers[0].Kill()
				fx.redis.Servers[0].Restart()
			}
		})
	}
}

func TestQueueInputReadsStream(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, nil)
	rdb := fx.rdb()
	ctx := t.Context()
	add := func(field, value string) string {
		t.Helper()
		id, err := rdb.XAdd(ctx, &redis.XAddArgs{Stream: "s", Values: []string{field, value}}).Result()
		if err != nil {
			t.Fatal(err)
		}
		return id
	}
	in := Input{Kind: InputStream, Cluster: "c1", Key: "s", Group: "g"}
	for n := range 50 {
		add("frame", encoded(frame(source, n)))
	}
	stop := fx.fetching(in)
	fx.stored(0, 50)
	add("frame", "nonsense")
	add("other", "x")
	add("frame", string(picture()))
	add("frame", encoded(frame(source, 50)))
	fx.stored(50, 51)
	if images := rdb.Keys(ctx, "*__4x3").Val(); len(images) != 1 {
		t.Errorf("of an image came %q", images)
	}
	fx.length("s:bad", 2)
	if bad := rdb.LRange(ctx, "s:bad", 0, -1).Val(); !slices.Contains(bad, "nonsense") || !slices.Contains(bad, `{"other":"x"}`) {
		t.Errorf("what was put aside is %q", bad)
	}
	fx.length("s", 0)
	stop()
	// An entry without a key that was delivered and not acknowledged.
	unnamed := ingest.Frame{Sizes: []ingest.Size{{Name: "1x1", Data: []byte("x")}}}
	id := add("frame", encoded(unnamed))
	if err := rdb.XReadGroup(ctx, &redis.XReadGroupArgs{Group: "g", Consumer: "agent", Streams: []string{"s", ">"}}).Err(); err != nil {
		t.Fatal(err)
	}
	unnamed.ID = wire.RequestID("stream:" + id)
	first := fx.take(master, unnamed)[0]
	before := rdb.DBSize(ctx).Val()
	fx.fetching(in)
	fx.length("s", 0)
	if n := rdb.DBSize(ctx).Val(); n != before {
		t.Errorf("%d keys instead of %d: %s was stored twice", n, before, first.Frame)
	}
}

func TestDirInputWatchesDirectory(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	fx := newFixture(t, nil)
	dir := t.TempDir()
	write := func(name string, data []byte) {
		t.Helper()
		if err := os.WriteFile(filepath.Join(dir, name), data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	img := picture()
	key := wire.NewFrameKey(source, 1, 1, 7)
	write(key.String()+".png", img)
	write("a.png", img)
	write("two.frames", []byte(encoded(frame(source, 1), frame(source, 2))))
	write("cut.frames", []byte(encoded(frame(source, 3), frame(source, 4)))[:3000])
	write("bad.png", img[:20])
	write("empty.png", nil)
	write("other.txt", nil)
	write(".hidden.png", img)
	stop := fx.fetching(Input{Kind: InputDirectory, Path: dir, Glob: "*.[pf]*", After: AfterMove})
	fx.stored(1, 4)
	names := func(dir string) string {
		entries, _ := os.ReadDir(dir)
		var all []string
		for _, e := range entries {
			if !e.IsDir() {
				all = append(all, e.Name())
			}
		}
		return strings.Join(all, " ")
	}
	want := map[string]string{dir: ".hidden.png other.txt", dir + "/done": "a.png " + key.String() + ".png two.frames", dir + "/bad": "bad.png cut.frames empty.png"}
	fx.eventually("files are moved", func() error {
		for d, w := range want {
			if got := names(d); got != w {
				return fmt.Errorf("%s has %q, want %q", d, got, w)
			}
		}
		return nil
	})
	if got := fx.rdb().Get(t.Context(), key.Data("4x3")).Val(); got != string(img) {
		t.Errorf("the image has %d bytes", len(got))
	}
	stop()
	// The agent died between taking a file and removing it.
	before := fx.rdb().DBSize(t.Context()).Val()
	if err := os.Rename(filepath.Join(dir, "done", "a.png"), filepath.Join(dir, "a.png")); err != nil {
		t.Fatal(err)
	}
	fx.fetching(Input{Kind: InputDirectory, Path: dir, Glob: "*.png"})
	fx.eventually("it is deleted", func() error {
		if _, err := os.Stat(filepath.Join(dir, "a.png")); !os.IsNotExist(err) {
			return errors.New("it is there")
		}
		return nil
	})
	if n := fx.rdb().DBSize(t.Context()).Val(); n != before {
		t.Errorf("%d keys instead of %d", n, before)
	}
}

func TestFromStream(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, nil)
	var text strings.Builder
	for n := range 300 {
		if n == 7 {
			text.WriteString(encoded(frame("cam-2", 1)))
		}
		if n == 9 {
			text.WriteString("\x00\x00\x00\x02\x00\x00\x00\x01{}x")
		}
		text.WriteString(encoded(frame(source, n)))
	}
	var results []ingest.Result
	each := func(r ingest.Result) error { results = append(results, r); return nil }
	if err := fx.service.FromStream(t.Context(), source, strings.NewReader(text.String()), master, each); err != nil {
		t.Fatal(err)
	}
	good := 0
	for i, r := range results {
		if (r.Error != nil) != (i == 7 || i == 10) {
			t.Errorf("frame %d: %+v", i, r)
		}
		if r.Error == nil {
			if want := frame(source, good).Key.String(); r.Frame != want {
				t.Errorf("frame %d is %s, want %s", i, r.Frame, want)
			}
			good++
		}
	}
	if len(results) != 302 {
		t.Errorf("%d results", len(results))
	}
	fx.stored(0, 300)
	results = nil
	cut := encoded(frame(source, 300), frame(source, 301))
	err := fx.service.FromStream(t.Context(), source, strings.NewReader(cut[:len(cut)-1]), master, each)
	if wire.CodeOf(err) != wire.CodeMalformed || len(results) != 1 || results[0].Error != nil {
		t.Errorf("cut: %+v, %v", results, err)
	}
	stopped := errors.New("enough")
	err = fx.service.FromStream(t.Context(), source, strings.NewReader(text.String()), master, func(ingest.Result) error { return stopped })
	if !errors.Is(err, stopped) {
		t.Errorf("the caller's error: %v", err)
	}
	if err := fx.service.FromStream(t.Context(), "nobody", strings.NewReader(cut), master, each); !errors.Is(err, wire.ErrNotFound) {
		t.Errorf("an unknown source: %v", err)
	}
	fx.memoryIsReleased()
}

func TestFromImages(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, nil)
	stream := bytes.NewReader(bytes.Repeat(picture(), 5))
	seen := map[string]bool{}
	err := fx.service.FromImages(t.Context(), source, stream, master, func(r ingest.Result) error {
		seen[r.Frame] = r.Error == nil && fx.rdb().Exists(t.Context(), r.Frame+"__4x3", "ref__"+r.Frame).Val() == 2
		return nil
	})
	if err != nil || len(seen) != 5 {
		t.Fatalf("%v, %v", seen, err)
	}
	for f, ok := range seen {
		if !ok {
			t.Errorf("%s is not there", f)
		}
	}
}

func TestStreamWaitsForMemory(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, func(c *Config) { c.MemoryBytes = 20_000; c.SpoolDir = "" })
	g := &gatedDestination{Destination: fx.memory, closed: make(chan struct{})}
	target := fx.target("rack-1")
	target.Destination = g
	fx.routes.set(source, Settings{}, target)
	r, w := io.Pipe()
	sent := make(chan int)
	go func() {
		defer w.Close()
		for n := range 50 {
			io.WriteString(w, encoded(frame(source, n)))
			select {
			case sent <- n:
			default:
			}
		}
		close(sent)
	}()
	done := make(chan error, 1)
	go func() {
		done <- fx.service.FromStream(context.Background(), source, r, received, func(ingest.Result) error { return nil })
	}()
	fx.eventually("memory is full", func() error {
		m := fx.service.memory
		m.mu.Lock()
		defer m.mu.Unlock()
		if len(m.queues[forFrame]) == 0 {
			return errors.New("not yet")
		}
		return nil
	})
	g.set(func() { close(g.closed); g.closed = nil })
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	fx.stored(0, 50)
}
