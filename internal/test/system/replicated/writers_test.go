//go:build replicated

package replicated

import (
	"bytes"
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// sizeOf returns the size of a writer's nth object. The largest takes two transactions.
func sizeOf(n int) int {
	switch {
	case n%16 == 15:
		return 9 << 20
	case n%4 == 3:
		return 300 << 10
	}
	return 1 << 10
}

// writer puts new objects, one after the other. Its puts have a deadline, so none may fail.
type writer struct {
	name  string
	store *objects.Store

	mu           sync.Mutex
	acknowledged int           // guarded by mu
	longest      time.Duration // of one put; guarded by mu
	err          error         // the failure that ended the writer; guarded by mu
}

func (w *writer) key(n int) objects.Key { return objects.Key(fmt.Sprintf("%s/%06d", w.name, n)) }

func (w *writer) content(n int) []byte { return testkit.Noise(string(w.key(n)), sizeOf(n)) }

// run puts until running ends. The end of puts also interrupts the put in progress.
func (w *writer) run(running, puts context.Context) {
	for n := 0; retry.Sleep(running, 20*time.Millisecond); n++ {
		if err := w.put(puts, n); err != nil {
			return
		}
	}
}

func (w *writer) put(ctx context.Context, n int) error {
	ctx, cancel := context.WithTimeout(ctx, testkit.PollTimeout)
	defer cancel()

	// The condition makes a put fail that is applied twice.
	start := time.Now()
	_, err := w.store.Put(ctx, w.key(n), bytes.NewReader(w.content(n)), objects.PutOptions{Condition: objects.Condition{IfAbsent: true}})

	w.mu.Lock()
	defer w.mu.Unlock()
	w.err, w.longest = err, max(w.longest, time.Since(start))
	if err == nil {
		w.acknowledged++
	}
	return err
}

func (w *writer) progress() (acknowledged int, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.acknowledged, w.err
}

// writers is a writer for each way to reach an instance.
type writers struct {
	t   *testing.T
	all []*writer
	// stop waits for the puts in progress, and interrupt does not.
	stop, interrupt func()
}

func startWriters(t *testing.T, stores map[string]*objects.Store) *writers {
	puts, endPuts := context.WithCancel(t.Context())
	running, end := context.WithCancel(puts)
	var group sync.WaitGroup

	ws := &writers{t: t}
	ws.stop = func() {
		end()
		group.Wait()
	}
	ws.interrupt = func() {
		endPuts()
		group.Wait()
	}
	t.Cleanup(ws.interrupt)

	for name, store := range stores {
		w := &writer{name: name, store: store}
		ws.all = append(ws.all, w)
		group.Go(func() { w.run(running, puts) })
	}
	return ws
}

// awaitPuts waits until each writer has put further objects of all sizes.
func (ws *writers) awaitPuts() {
	ws.t.Helper()
	for _, w := range ws.all {
		before, _ := w.progress()
		testkit.Until(ws.t, w.name+" puts objects", testkit.Holds(func() bool {
			now, err := w.progress()
			if err != nil {
				ws.t.Fatalf("%s: put %d: %v", w.name, now, err)
			}
			return now > before+16
		}))
	}
}

// verify stops the writers, reads each acknowledged object, and logs how long puts paused.
func (ws *writers) verify() {
	ws.t.Helper()
	ws.stop()

	for _, w := range ws.all {
		agenttest.Must(ws.t, w.err)
		w.verify(ws.t, w.store)
		ws.t.Logf("%s: all %d objects are right; puts paused for %.1f s", w.name, w.acknowledged, w.longest.Seconds())
	}
}

// verify reads each acknowledged object of a writer that has ended.
func (w *writer) verify(t *testing.T, store *objects.Store) {
	t.Helper()
	for n := range w.acknowledged {
		agenttest.Must(t, readBack(store, w, n))
	}
}
