package ingest

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/framedb/framedb/actors/ingest/watch"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/framewrite"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
)

// The next owner reclaims a dead agent's elements, but only after claimIdle.
func TestQueueInputReclaimsFromDeadAgent(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, nil)
	ctx, rdb := t.Context(), fx.rdb()
	agent := func(s *Service) *listFetcher {
		return &listFetcher{Fetcher: &Fetcher{Service: s, Source: source, Input: Input{Kind: InputList, Cluster: "c1", Key: "q"}, Queues: fx.cluster}, log: s.log}
	}
	fetch := func(l *listFetcher) int {
		t.Helper()
		n, err := l.fetch(ctx)
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	alive := agent(fx.service)
	fx.cfg.Agent, fx.cfg.SpoolDir = "dead", ""
	fx.start()
	dead := agent(fx.service)
	fetch(dead)
	rdb.LPush(ctx, "q", encoded(frame(source, 1)), encoded(frame(source, 2)))
	if moved, err := dead.move(ctx, rdb); err != nil || len(moved) != 2 {
		t.Fatal(moved, err)
	}
	rdb.LPush(ctx, "q", encoded(frame(source, 3)))
	if n := fetch(alive); n != 1 {
		t.Errorf("%d elements were fetched", n)
	}
	if n := fetch(alive); n != 0 {
		t.Error("what another agent took is taken over at once")
	}
	alive.lastReclaim = time.Now().Add(-claimIdle)
	rdb.LPush(ctx, "q", encoded(frame(source, 4)))
	for n := 0; n < 3; {
		n += fetch(alive)
	}
	fx.stored(1, 5)
	fx.length("q:taken:dead", 0)
	fx.length("q:taken:agent", 0)
	// If the first agent resumes after all, it removes no element.
	rdb.LPush(ctx, "q", encoded(frame(source, 5)))
	if err := dead.done(ctx, rdb, 2, nil); err != nil {
		t.Error(err)
	}
	fetch(dead)
	fx.stored(5, 6)
	if ttl := rdb.TTL(ctx, "q:takers").Val(); ttl <= 0 || rdb.HLen(ctx, "q:takers").Val() != 2 {
		t.Errorf("the takers live for %v", ttl)
	}
}

// An element without a key is stored once after a crash, and two equal elements are two
// frames.
func TestQueueInputStoresKeylessElementOnce(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, nil)
	ctx, rdb := t.Context(), fx.rdb()
	in := Input{Kind: InputList, Cluster: "c1", Key: "q"}
	first := &listFetcher{Fetcher: &Fetcher{Service: fx.service, Source: source, Input: in, Queues: fx.cluster}, log: fx.service.log}
	elements := []any{picture(), picture(), encoded(ingest.Frame{Sizes: []ingest.Size{{Name: "1x1", Data: []byte("x")}}})}
	rdb.LPush(ctx, "q", elements...)
	if n, err := first.fetch(ctx); n != 3 || err != nil {
		t.Fatal(n, err)
	}
	frames := func() int { return len(rdb.Keys(ctx, "ref__*").Val()) }
	if n := frames(); n != 3 {
		t.Fatalf("%d frames came of 3 elements", n)
	}
	// Simulate a crash before the last step.
	rdb.LPush(ctx, "q:taken:agent", elements...)
	position := parsePosition(rdb.HGet(ctx, "q:takers", "agent").Val())
	position.n -= 3
	rdb.HSet(ctx, "q:takers", "agent", position.String())
	stop := fx.fetching(in)
	fx.length("q:taken:agent", 0)
	rdb.LPush(ctx, "q", elements[0])
	fx.eventually("a third one that is alike comes", func() error {
		if n := frames(); n != 4 {
			return fmt.Errorf("%d frames came of 4 elements", n)
		}
		return nil
	})
	stop()
	if n := frames(); n != 4 {
		t.Errorf("%d frames came of 4 elements", n)
	}
}

// A file that cannot be moved is not stored again, even after its tokens expire, and does
// not block other files.
func TestDirInputStoresUnmovableFileOnce(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, nil)
	dir := t.TempDir()
	done := filepath.Join(dir, "done") // no directory: nothing can be moved there
	for name, f := range map[string]int{"done": 1, "b.frames": 2, "c.frames": 3} {
		if err := proctest.WriteFile(filepath.Join(dir, name), []byte(encoded(frame(source, f))), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	clock := &clock{time: time.Now()}
	d := (&Fetcher{Service: fx.service, Source: source, Input: Input{Kind: InputDirectory, Path: dir, Glob: "*.frames", After: AfterMove, Done: done}, now: clock.now}).open(fx.service.log).(*dirFetcher)
	defer d.close()
	if n, err := d.fetch(t.Context()); n != 0 || err != nil || len(d.leftovers) != 2 {
		t.Fatalf("%d files were taken away, %v are left, %v", n, d.leftovers, err)
	}
	fx.stored(2, 4)
	for n := 2; n < 4; n++ {
		if _, err := fx.cluster.Decrement(t.Context(), "", []wire.Decrement{{Key: frame(source, n).Key.Count(), By: 1, Sizes: []string{"1x1", "2x2"}}}); err != nil {
			t.Fatal(err)
		}
	}
	rdb := fx.rdb() // ten minutes later
	for _, key := range rdb.Keys(t.Context(), framewrite.FrameTokenPrefix+"*").Val() {
		rdb.Del(t.Context(), key)
	}
	clock.add(fileRetryInterval)
	if n, err := d.fetch(t.Context()); n != 0 || err != nil || len(d.leftovers) != 2 {
		t.Errorf("%d files were taken away, %v are left, %v", n, d.leftovers, err)
	}
	if n := rdb.Exists(t.Context(), frame(source, 2).Key.Count(), frame(source, 3).Key.Count()).Val(); n != 0 {
		t.Errorf("%d frames were stored again", n)
	}
	if err := os.Remove(done); err != nil {
		t.Fatal(err)
	}
	if n, err := d.fetch(t.Context()); n != 0 || err != nil {
		t.Errorf("%d files are tried again at once, %v", n, err)
	}
	clock.add(fileRetryInterval)
	if n, err := d.fetch(t.Context()); n != 2 || err != nil || len(d.leftovers) != 0 {
		t.Errorf("when it can be: %d files were taken away, %v", n, err)
	}
}

// clock is a time that a test sets.
type clock struct{ time time.Time }

func (c *clock) now() time.Time      { return c.time }
func (c *clock) add(d time.Duration) { c.time = c.time.Add(d) }

// An unreadable file does not block others, and is ingested once it is readable.
func TestDirInputRetriesUnreadableFile(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, nil)
	dir := t.TempDir()
	for _, open := range []string{filepath.Dir(dir), dir} {
		if err := os.Chmod(open, 0o777); err != nil {
			t.Fatal(err)
		}
	}
	for n, name := range []string{"a.frames", "b.frames"} {
		if err := proctest.WriteFile(filepath.Join(dir, name), []byte(encoded(frame(source, n))), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Chmod(filepath.Join(dir, "a.frames"), 0); err != nil {
		t.Fatal(err)
	}
	clock := &clock{time: time.Now()}
	d := (&Fetcher{Service: fx.service, Source: source, Input: Input{Kind: InputDirectory, Path: dir}, now: clock.now}).open(fx.service.log).(*dirFetcher)
	defer d.close()
	fetch := func() (n int, err error) {
		asNobody(t, func() { n, err = d.fetch(t.Context()) })
		return n, err
	}
	if n, err := fetch(); n != 1 || err != nil {
		t.Fatalf("%d files were taken, %v", n, err)
	}
	fx.stored(1, 2)
	clock.add(watch.Quiet) // an unreadable file gives no lease
	if n, err := fetch(); n != 0 || err != nil || len(d.leftovers) != 1 {
		t.Fatalf("%d files were taken, %v are left, %v", n, d.leftovers, err)
	}
	if err := os.Chmod(filepath.Join(dir, "a.frames"), 0o644); err != nil {
		t.Fatal(err)
	}
	clock.add(fileRetryInterval)
	if n, err := fetch(); n != 1 || err != nil || len(d.leftovers) != 0 {
		t.Fatalf("when it can be: %d files were taken, %v", n, err)
	}
	fx.stored(0, 2)
}

// asNobody runs f with the file permissions of an unprivileged user.
func asNobody(t *testing.T, f func()) {
	t.Helper()
	if os.Getuid() != 0 {
		f()
		return
	}
	const nobody = 65534
	runtime.LockOSThread() // fsuid is the thread's
	defer runtime.UnlockOSThread()
	if err := syscall.Setfsuid(nobody); err != nil {
		t.Fatal(err)
	}
	defer syscall.Setfsuid(0)
	f()
}
