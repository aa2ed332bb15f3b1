package session

import (
	"bufio"
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/queue"
	"github.com/framedb/framedb/internal/jobs/schedule"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

const (
	// maxAheadBytes bounds the objects that are made ready as files and not started, apart from the first.
	// It also bounds those of the running batch.
	maxAheadBytes = 256 << 20
	// maxFetches is how many distant objects are fetched at once into the cache, and how many into memory.
	maxFetches = 128
)

// distantInput is what a lease knows of an object that is read over the network.
type distantInput struct {
	isDistant bool
	// read gets the bytes of an inline object, or is closed without them.
	read chan []byte

	// The remaining fields are guarded by session.mu.
	releaseHold func()
	// awaitsFetch is true from the assignment until the prefetch has ended, and isFetching from its beginning.
	awaitsFetch, isFetching bool
}

func (in *distantInput) releaseHoldLocked() {
	if in.releaseHold != nil {
		in.releaseHold()
		in.releaseHold = nil
	}
}

// releaseHolds follows the end of the session's goroutines.
func (se *session) releaseHolds() {
	se.mu.Lock()
	defer se.mu.Unlock()

	for _, l := range se.leases {
		l.releaseHoldLocked()
	}
}

// fitsInlineLocked reports whether an object travels with its item. For a linked file, that saves a second read, or a
// file in the cache and a request for it.
func (se *session) fitsInlineLocked(t *schedule.Task) bool {
	total := se.inline + t.Size
	if t.Size <= bodies.MaxInline {
		return total <= max(maxInlineBytes, se.hello.InlineBytes)
	}
	return t.IsLinked && !se.hello.NoPrefetch && t.Size <= jobwire.MaxData && total <= se.hello.InlineBytes
}

// fetchAheadLocked queues the object of a new lease, unless the writer reads it.
func (se *session) fetchAheadLocked(l *lease) {
	l.isDistant = se.job.Inputs.IsDistant(&l.task)
	isPrefetched := !l.isInline && (l.isDistant || l.task.Size > bodies.MaxInline) && !se.hello.NoPrefetch

	if l.isDistant {
		l.releaseHold = se.job.Inputs.Hold(&l.task, isPrefetched)
		l.awaitsFetch = isPrefetched
	}

	if isPrefetched {
		se.prefetches.Push(l)
	} else if l.isInline && l.isDistant {
		l.read = make(chan []byte, 1)
		se.distantReads.Push(l)
	}
}

// eachQueued calls f for the leases of a queue, in their order, until the session stores no more.
func (se *session) eachQueued(q *queue.Queue[*lease], f func(*lease)) {
	for {
		select {
		case <-q.Ready():
		case <-se.storing.Done():
			return
		}

		queued, _ := q.Take()
		for _, l := range queued {
			f(l)
		}
	}
}

// spawnWithin waits for a slot, and calls f in a goroutine that has it.
func (se *session) spawnWithin(slots *semaphore.Weighted, f func()) {
	if slots.Acquire(se.storing, 1) != nil {
		return
	}

	se.spawn(func() {
		defer slots.Release(1)
		f()
	})
}

// readDistant reads the small, distant objects for the writer, many at once. fitsInlineLocked bounds them.
func (se *session) readDistant() {
	slots := semaphore.NewWeighted(maxFetches)

	se.eachQueued(se.distantReads, func(l *lease) {
		se.spawnWithin(slots, func() { se.readOneDistant(l) })
	})
}

func (se *session) readOneDistant(l *lease) {
	defer close(l.read)

	se.mu.Lock()
	isWanted := se.leases[l.id] == l && l.id >= se.readFrom
	se.mu.Unlock()
	if !isWanted {
		return
	}

	began := time.Now()
	data, err := se.job.Inputs.ReadDistant(se.storing, &l.task)

	se.mu.Lock()
	defer se.mu.Unlock()

	if err == nil {
		se.pace.distance.noteFetch(time.Since(began))
		l.read <- data
	} else if errors.Is(err, wire.ErrUnavailable) {
		se.readFrom = se.lastID + 1 // so that the writer waits for the origin only once
	}
}

// awaitDistant returns the bytes of a small, distant object. Without them, the worker asks for it itself, and
// so learns why. The worker has the earlier items meanwhile.
func (se *session) awaitDistant(w *bufio.Writer, l *lease) (data []byte, isRead bool) {
	if len(l.read) == 0 {
		w.Flush()
	}

	select {
	case data, isRead = <-l.read:
	case <-se.storing.Done():
	}
	return data, isRead
}

// prefetch makes objects ready as files, in the order of their items. It fetches many distant ones at once, but
// verifies those of this node's disk one after the other.
func (se *session) prefetch() {
	slots := semaphore.NewWeighted(maxFetches)
	var fetched []*lease

	se.eachQueued(se.prefetches, func(l *lease) {
		var isWanted bool
		if fetched, isWanted = se.awaitTurn(l, fetched); !isWanted {
			return
		}

		fetched = append(fetched, l)
		if l.isDistant {
			se.spawnWithin(slots, func() { se.prefetchDistant(l) })
		} else {
			se.job.Inputs.Prefetch(se.storing, &l.task)
		}
	})
}

func (se *session) prefetchDistant(l *lease) {
	began := time.Now()
	se.job.Inputs.Prefetch(se.storing, &l.task)

	se.mu.Lock()
	defer se.mu.Unlock()

	l.awaitsFetch, l.isFetching = false, false
	se.pace.distance.noteFetch(time.Since(began))
	if l.isRunning {
		se.reviewPaceLocked()
	}
	queue.Signal(se.advanced)
}

// awaitTurn waits until an item fits beside those that have been fetched, and returns those that still count.
// Fetching more could push the next items out of the cache.
func (se *session) awaitTurn(next *lease, fetched []*lease) (_ []*lease, isWanted bool) {
	for {
		se.mu.Lock()
		fetched = slices.DeleteFunc(fetched, func(l *lease) bool { return !l.isFetching && !se.needsFileLocked(l) })
		isWanted = se.needsFileLocked(next)
		isDue := isWanted && se.fitsLocked(next, fetched)
		next.isFetching = isDue && next.isDistant
		se.mu.Unlock()

		if isDue || !isWanted {
			return fetched, isWanted
		}

		select {
		case <-se.advanced:
		case <-se.storing.Done():
			return nil, false
		}
	}
}

// needsFileLocked reports whether the worker will still read an item. A running one counts if it is distant,
// because a function reads the items of its batch one after the other.
func (se *session) needsFileLocked(l *lease) bool {
	return se.leases[l.id] == l && !l.isAnswered && (l.isDistant || !l.isRunning)
}

// fitsLocked gives the running items and those after them a budget each. A fetch in progress counts towards both.
func (se *session) fitsLocked(next *lease, fetched []*lease) bool {
	var taken int64
	for _, l := range fetched {
		if l.isFetching || l.isRunning == next.isRunning {
			taken += l.task.Size
		}
	}

	room := int64(maxAheadBytes)
	if next.isDistant {
		room = se.roomForDistant()
	}
	return taken == 0 || taken+next.task.Size <= room
}

func (se *session) roomForDistant() int64 { return min(maxAheadBytes, se.job.Inputs.Room()) }

// awaitsFetchLocked reports whether the function may be waiting for an input. That time is not its own.
func (se *session) awaitsFetchLocked() bool {
	return slices.ContainsFunc(se.watch.running, func(l *lease) bool { return l.isRunning && l.awaitsFetch })
}

// noteDistantResultLocked follows pace.noteResult.
func (se *session) noteDistantResultLocked(l *lease) {
	switch {
	case !l.isDistant:
	case l.isInline:
		se.pace.noteDistantResult(0, se.roomForDistant())
	case !se.hello.NoPrefetch:
		se.pace.noteDistantResult(l.task.Size, se.roomForDistant())
	}
}
