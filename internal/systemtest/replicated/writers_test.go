//go:build replicated

package replicated

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"sync"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/retry"
	"github.com/framedb/framedb/internal/testkit/agenttest"
	"github.com/framedb/framedb/internal/testkit/noisetest"
	"github.com/framedb/framedb/internal/testkit/polltest"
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

func (w *writer) content(n int) []byte { return noisetest.Bytes(string(w.key(n)), sizeOf(n)) }

func (w *writer) run(ctx context.Context) {
	for n := 0; retry.Sleep(ctx, 20*time.Millisecond); n++ {
		if err := w.put(n); err != nil {
			return
		}
	}
}

func (w *writer) put(n int) error {
	ctx, cancel := context.WithTimeout(context.Background(), polltest.Timeout)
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
	t    *testing.T
	all  []*writer
	stop func()
}

func startWriters(t *testing.T, stores map[string]*objects.Store) *writers {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	ws := &writers{t: t, stop: func() {
		cancel()
		running.Wait()
	}}
	t.Cleanup(ws.stop)

	for name, store := range stores {
		w := &writer{name: name, store: store}
		ws.all = append(ws.all, w)
		running.Go(func() { w.run(ctx) })
	}
	return ws
}

// awaitPuts waits until each writer has put further objects of all sizes.
func (ws *writers) awaitPuts() {
	ws.t.Helper()
	for _, w := range ws.all {
		before, _ := w.progress()
		polltest.Until(ws.t, w.name+" puts objects", polltest.Holds(func() bool {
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
		for n := range w.acknowledged {
			r, err := w.store.Get(ws.t.Context(), w.key(n), objects.GetOptions{})
			agenttest.Must(ws.t, err)
			got, err := io.ReadAll(r)
			r.Close()
			if want := w.content(n); err != nil || !bytes.Equal(got, want) {
				ws.t.Fatalf("%s: got %d bytes and %v, want its %d bytes", w.key(n), len(got), err, len(want))
			}
		}
		ws.t.Logf("%s: all %d objects are right; puts paused for %.1f s", w.name, w.acknowledged, w.longest.Seconds())
	}
}
