package client

import (
	"context"
	"slices"
	"sync"

	"github.com/framedb/framedb/client/internal/rate"
)

// jobQueue has the items of one worker. The agent bounds it.
type jobQueue struct {
	added chan struct{}

	mu sync.Mutex
	// The remaining fields are guarded by mu.
	waiting []queuedItem
	hasMore bool     // further items follow at once
	current *jobCall // the latest
}

type queuedItem struct {
	*JobItem
	isAlone bool
	piece   batchPiece
}

// jobCall is one call of a job's function.
type jobCall struct {
	// ctx also ends when all items are revoked.
	ctx    context.Context
	cancel context.CancelCauseFunc
	items  []*JobItem
	piece  batchPiece
	// held has the IDs that are not revoked. It is guarded by jobQueue.mu.
	held map[uint64]bool

	// permit is nil once the limiter knows the outcome. isExcused is true if that is a refusal, and no attempt.
	permit    *rate.Permit
	isExcused bool
}

func newJobQueue() *jobQueue { return &jobQueue{added: make(chan struct{}, 1)} }

func (q *jobQueue) add(item *JobItem, isAlone, hasMore bool) {
	q.mu.Lock()
	q.waiting, q.hasMore = append(q.waiting, queuedItem{JobItem: item, isAlone: isAlone}), hasMore
	q.mu.Unlock()

	select {
	case q.added <- struct{}{}:
	default:
	}
}

// next waits for up to size items. It returns nil once ctx has ended, or leaving is closed.
// It calls idle before it waits.
func (q *jobQueue) next(ctx context.Context, size int, leaving <-chan struct{}, idle func()) *jobCall {
	for ctx.Err() == nil {
		select {
		case <-leaving:
			return nil
		default:
		}

		if call := q.take(ctx, size); call != nil {
			return call
		}

		idle()
		select {
		case <-q.added:
		case <-leaving:
		case <-ctx.Done():
		}
	}
	return nil
}

func (q *jobQueue) take(ctx context.Context, size int) *jobCall {
	q.mu.Lock()
	defer q.mu.Unlock()

	if len(q.waiting) == 0 || (q.hasMore && !q.hasFullCallLocked(size)) {
		return nil
	}
	if q.waiting[0].isAlone {
		size = 1
	}

	call := &jobCall{piece: q.waiting[0].piece, held: map[uint64]bool{}}
	call.ctx, call.cancel = context.WithCancelCause(ctx)
	q.current = call

	// A quick worker's queue is long, so only its head is touched.
	var skipped []queuedItem
	seen := 0
	for ; seen < len(q.waiting) && len(call.items) < size && q.waiting[seen].piece == call.piece; seen++ {
		if w := q.waiting[seen]; w.isAlone && len(call.items) > 0 {
			skipped = append(skipped, w)
		} else {
			call.items, call.held[w.id] = append(call.items, w.JobItem), true
		}
	}

	clear(q.waiting[:seen])
	q.waiting = q.waiting[len(call.items):]
	copy(q.waiting, skipped)
	return call
}

// hasFullCallLocked reports whether further items would leave the next call as it is. The queue must not be empty.
func (q *jobQueue) hasFullCallLocked(size int) bool {
	if q.waiting[0].isAlone || q.waiting[0].piece.of != nil {
		return true
	}

	together := 0
	for _, w := range q.waiting {
		if !w.isAlone {
			together++
		}
		if together == size {
			return true
		}
	}
	return false
}

// remove reports whether the item was still waiting.
func (q *jobQueue) remove(id uint64) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.removeLocked(id)
}

func (q *jobQueue) removeLocked(id uint64) bool {
	before := len(q.waiting)
	q.waiting = slices.DeleteFunc(q.waiting, func(w queuedItem) bool { return w.id == id })
	return len(q.waiting) < before
}

// revoke is like remove, and also cancels a call that has lost all its items.
func (q *jobQueue) revoke(id uint64) bool {
	q.mu.Lock()
	defer q.mu.Unlock()

	if call := q.current; call != nil && call.held[id] {
		delete(call.held, id)
		if len(call.held) == 0 {
			call.cancel(errJobRevoked)
		}
	}
	return q.removeLocked(id)
}

// holds reports whether an item of the current call is not revoked.
func (q *jobQueue) holds(item *JobItem) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.current.held[item.id]
}

// putBack puts an item of the current call first. It returns false if that is revoked.
func (q *jobQueue) putBack(item queuedItem) bool {
	q.mu.Lock()
	defer q.mu.Unlock()

	if !q.current.held[item.id] {
		return false
	}
	q.waiting = slices.Insert(q.waiting, 0, item)
	return true
}
