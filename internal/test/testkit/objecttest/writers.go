package objecttest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

// Kind is a kind of operation.
type Kind string

const (
	Puts    Kind = "put"
	Deletes Kind = "delete"
	Copies  Kind = "copy"
)

// Pair is two stores in which Write changes objects.
type Pair struct {
	Stores [2]*objects.Store
	// Copy copies an object between the stores or within one. The default is objects.Copy.
	Copy func(ctx context.Context, to int, key objects.Key, from int, source objects.Key) error
}

// writers lists the writers of a Pair. Each has its own key. A deleting writer alternates
// between put and delete.
var writers = []struct {
	kind     Kind
	to, from int // indexes into Pair.Stores
}{
	{Puts, 0, 0}, {Puts, 1, 1},
	{Deletes, 0, 0}, {Deletes, 0, 0}, {Deletes, 0, 0}, {Deletes, 1, 1}, {Deletes, 1, 1}, {Deletes, 1, 1},
	{Copies, 0, 0}, {Copies, 0, 1}, {Copies, 1, 0},
}

func keyOf(writer int) objects.Key { return objects.Key(fmt.Sprint("writer-", writer)) }

// kindOf returns the kind of a writer's n-th step.
func kindOf(writer, n int) Kind {
	if k := writers[writer].kind; k != Deletes || n%2 == 0 {
		return k
	}
	return Puts
}

// The sizes cover all layouts. Objects to be deleted are smaller, so that deletes take as
// much of the time as puts.
var (
	writerSizes = []int64{0, 700, 90 << 10, 900 << 10, 3 << 20, 5 << 20}
	deleteSizes = []int64{700, 90 << 10, 0, 3 << 20}
)

// sourceOf returns the key of the object that step n copies. That object never changes.
func sourceOf(n int) objects.Key { return objects.Key(fmt.Sprint("source-", n%len(writerSizes))) }

// contentOf returns the content of a writer's key after step n. It is nil for step 0 and
// after a delete.
func contentOf(writer, n int) []byte {
	if n == 0 || kindOf(writer, n) == Deletes {
		return nil
	}
	if writers[writer].kind == Copies {
		return testkit.Noise(string(sourceOf(n)), writerSizes[n%len(writerSizes)])
	}
	if writers[writer].kind == Deletes {
		return testkit.Noise(fmt.Sprint(writer, "/", n), deleteSizes[n/2%len(deleteSizes)])
	}
	return testkit.Noise(fmt.Sprint(writer, "/", n), writerSizes[n%len(writerSizes)])
}

// Prepare stores the sources of copies in both stores.
func (p Pair) Prepare(t testing.TB) {
	t.Helper()
	for i, size := range writerSizes {
		for _, store := range p.Stores {
			if _, err := store.Put(t.Context(), sourceOf(i), bytes.NewReader(testkit.Noise(string(sourceOf(i)), size)), objects.PutOptions{}); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// Write runs all writers concurrently until stop is set. from is the number of each
// writer's first step. Write calls record, concurrently, before and after each step. A
// writer stops at its first error other than ErrNotFound.
func (p Pair) Write(ctx context.Context, from int, stop *atomic.Bool, record func(Step)) {
	var wg sync.WaitGroup
	defer wg.Wait()
	for w := range writers {
		wg.Go(func() {
			for n := from; !stop.Load(); n++ {
				record(Step{Writer: w, N: n})
				err := p.step(ctx, w, n)
				record(Step{Writer: w, N: n, Ended: true, Code: wire.CodeOf(err), Why: fmt.Sprint(err)})
				if err != nil && !errors.Is(err, wire.ErrNotFound) {
					return
				}
				if writers[w].kind == Puts { // sweep while the other writers run; errors are ignored
					p.Stores[writers[w].to].Sweep(ctx, objects.SweepAges{Abandoned: time.Hour})
				}
			}
		})
	}
}

func (p Pair) step(ctx context.Context, w, n int) error {
	key, to, from := keyOf(w), writers[w].to, writers[w].from
	switch kindOf(w, n) {
	case Deletes:
		return p.Stores[to].Delete(ctx, key, objects.Condition{})
	case Copies:
		if p.Copy != nil {
			return p.Copy(ctx, to, key, from, sourceOf(n))
		}
		_, err := objects.Copy(ctx, p.Stores[to], key, p.Stores[from], sourceOf(n), objects.CopyOptions{})
		return err
	}
	_, err := p.Stores[to].Put(ctx, key, bytes.NewReader(contentOf(w, n)), objects.PutOptions{})
	return err
}
