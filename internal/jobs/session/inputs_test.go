package session

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/framedb/framedb/internal/jobs/jobwire"
	"github.com/framedb/framedb/internal/jobs/notes"
	"github.com/framedb/framedb/internal/jobs/queue"
	"github.com/framedb/framedb/internal/jobs/schedule"
)

// fetchedInputs can only prefetch.
type fetchedInputs struct {
	Inputs
	fetched chan<- *schedule.Task
}

func (f fetchedInputs) Prefetch(_ context.Context, t *schedule.Task) { f.fetched <- t }

func TestPrefetchIsBoundedInBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fetched := make(chan *schedule.Task, 10)
		se := &session{
			job: Job{Inputs: fetchedInputs{fetched: fetched}}, hello: &jobwire.Hello{}, storing: t.Context(),
			prefetches: queue.New[*lease](), advanced: make(chan struct{}, 1), leases: map[uint64]*lease{},
		}

		for id, mebibytes := range []int64{300, 128, 128, 1} {
			l := &lease{id: uint64(id), task: schedule.Task{Size: mebibytes << 20}}
			se.leases[l.id] = l
			se.prefetches.Push(l)
		}
		go se.prefetch()

		want := func(count int, when string) {
			t.Helper()
			synctest.Wait()
			if len(fetched) != count {
				t.Errorf("got %d objects fetched %s, want %d", len(fetched), when, count)
			}
		}

		want(1, "at first")
		se.start([]uint64{0})
		want(3, "after the first has started")
		se.settle(se.leases[1], notes.Note{Kind: notes.Return})
		want(4, "after the second is returned")
	})
}
