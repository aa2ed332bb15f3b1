package session

import (
	"bufio"
	"context"
	"io"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/notes"
	"github.com/framedb/framedb/internal/jobs/queue"
	"github.com/framedb/framedb/internal/jobs/schedule"
	"github.com/framedb/framedb/internal/lib/jobwire"
)

// fetchedInputs counts the fetches that have begun. Each ends when it gets an outcome.
type fetchedInputs struct {
	Inputs
	isDistant bool
	room      int64
	outcomes  chan error

	begun, holds atomic.Int64
}

func (f *fetchedInputs) IsDistant(*schedule.Task) bool { return f.isDistant }
func (f *fetchedInputs) Room() int64                   { return f.room }

func (f *fetchedInputs) Hold(*schedule.Task, bool) func() {
	f.holds.Add(1)
	return func() { f.holds.Add(-1) }
}

func (f *fetchedInputs) Prefetch(ctx context.Context, t *schedule.Task) { f.ReadDistant(ctx, t) }

func (f *fetchedInputs) ReadDistant(ctx context.Context, _ *schedule.Task) ([]byte, error) {
	f.begun.Add(1)

	select {
	case err := <-f.outcomes:
		return nil, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (f *fetchedInputs) want(t *testing.T, begun int64, when string) {
	t.Helper()
	synctest.Wait()
	if got := f.begun.Load(); got != begun {
		t.Errorf("got %d fetches %s, want %d", got, when, begun)
	}
}

// fetching returns a session that holds objects of these sizes. Their IDs begin with 0.
func fetching(t *testing.T, inputs *fetchedInputs, hello jobwire.Hello, sizes ...int64) *session {
	inputs.outcomes = make(chan error)
	se := &session{
		job: Job{Inputs: inputs}, hello: &hello, storing: t.Context(), leases: map[uint64]*lease{},
		prefetches: queue.New[*lease](), distantReads: queue.New[*lease](), advanced: make(chan struct{}, 1),
	}

	for id, size := range sizes {
		l := &lease{id: uint64(id), task: schedule.Task{Size: size}, isInline: size < 1<<10}
		se.leases[l.id], se.lastID = l, l.id
		se.fetchAheadLocked(l)
	}

	go se.prefetch()
	go se.readDistant()
	return se
}

func TestPrefetchIsBoundedInBytes(t *testing.T) {
	for _, isDistant := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			inputs := &fetchedInputs{isDistant: isDistant, room: 1 << 40}
			se := fetching(t, inputs, jobwire.Hello{}, 300<<20, 128<<20, 128<<20, 1<<20)
			close(inputs.outcomes)

			inputs.want(t, 1, "at first")
			se.start(&jobwire.Message{IDs: []uint64{0}})
			inputs.want(t, 3, "after the first has started")
			se.settle(se.leases[1], notes.Note{Kind: notes.Return})
			inputs.want(t, 4, "after the second is returned")
		})
	}
}

func TestPrefetchIsParallelOnlyForDistantObjects(t *testing.T) {
	for isDistant, atOnce := range map[bool]int64{false: 1, true: maxFetches} {
		synctest.Test(t, func(t *testing.T) {
			inputs := &fetchedInputs{isDistant: isDistant, room: 1 << 40}
			fetching(t, inputs, jobwire.Hello{}, slices.Repeat([]int64{1 << 20}, 2*maxFetches)...)

			inputs.want(t, atOnce, "at first")
			inputs.outcomes <- nil
			inputs.want(t, atOnce+1, "after one has ended")
		})
	}
}

func TestPrefetchKeepsToTheRoomOfTheCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		inputs := &fetchedInputs{isDistant: true, room: 2 << 20}
		se := fetching(t, inputs, jobwire.Hello{}, slices.Repeat([]int64{1 << 20}, 8)...)

		inputs.want(t, 2, "at first")
		se.start(&jobwire.Message{IDs: []uint64{0, 1, 2}})
		inputs.want(t, 2, "while those are in progress")
		close(inputs.outcomes)
		inputs.want(t, 2, "while the batch fills its room")
		se.settle(se.leases[0], notes.Note{Kind: notes.Return})
		inputs.want(t, 5, "for the rest of the batch and two more")

		se.releaseHolds()
		if got := inputs.holds.Load(); got != 0 {
			t.Errorf("got %d holds after the end, want 0", got)
		}
	})
}

func TestNoPrefetchStillReadsSmallObjects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		inputs := &fetchedInputs{isDistant: true, room: 1 << 40}
		fetching(t, inputs, jobwire.Hello{NoPrefetch: true}, 1<<20, 10, 10, 1<<20)
		inputs.want(t, 2, "of two small and two large objects")
	})
}

func TestDistantReadsWaitForAnOutageOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		inputs := &fetchedInputs{isDistant: true}
		fetching(t, inputs, jobwire.Hello{}, slices.Repeat([]int64{10}, 3*maxFetches)...)
		inputs.want(t, maxFetches, "at first")

		inputs.outcomes <- wire.ErrUnavailable
		synctest.Wait()
		close(inputs.outcomes)
		inputs.want(t, maxFetches, "after the origin has failed")
	})
}

func TestDistantReadThatFailsGivesNoBytes(t *testing.T) {
	for _, failure := range []error{wire.ErrForbidden, wire.ErrCorrupt, wire.ErrConflict, wire.ErrUnavailable} {
		synctest.Test(t, func(t *testing.T) {
			inputs := &fetchedInputs{isDistant: true}
			se := fetching(t, inputs, jobwire.Hello{}, 10)
			inputs.outcomes <- failure

			if data, isRead := se.awaitDistant(bufio.NewWriter(io.Discard), se.leases[0]); isRead {
				t.Errorf("got %q as the object after %v, want the worker to ask for it", data, failure)
			}
		})
	}
}

func TestInlineBudgetAdmitsLinkedFilesUpToOneMessage(t *testing.T) {
	budget := jobwire.Hello{InlineBytes: 32 << 20}
	linked := schedule.Task{Size: 1 << 20, IsLinked: true}

	for name, c := range map[string]struct {
		hello jobwire.Hello
		held  int64
		task  schedule.Task
		want  bool
	}{
		"the last that fits":     {budget, 31 << 20, linked, true},
		"beyond the budget":      {budget, 31<<20 + 1, linked, false},
		"without a budget":       {jobwire.Hello{}, 0, linked, false},
		"without prefetch":       {jobwire.Hello{InlineBytes: 32 << 20, NoPrefetch: true}, 0, linked, false},
		"too large":              {budget, 0, schedule.Task{Size: 1<<20 + 1, IsLinked: true}, false},
		"stored":                 {budget, 0, schedule.Task{Size: 1 << 20}, false},
		"small, without budget":  {jobwire.Hello{}, 15 << 20, schedule.Task{Size: 100}, true},
		"small, beyond 16 MiB":   {jobwire.Hello{}, 16 << 20, schedule.Task{Size: 100}, false},
		"small, within a budget": {budget, 16 << 20, schedule.Task{Size: 100}, true},
	} {
		se := &session{hello: &c.hello, inline: c.held}
		if got := se.fitsInlineLocked(&c.task); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
