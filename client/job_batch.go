package client

import (
	"fmt"
	"sync"
)

// goodBatches is after how many full batches a halved size is doubled.
const goodBatches = 20

// batchSize is how many items the function of a run gets at once. It is safe for concurrent use.
// Python's worker follows the same rules. testdata/batches.json has their cases.
type batchSize struct {
	warn func(string)

	mu sync.Mutex
	// The remaining fields are guarded by mu.
	size, limit int
	good        int // full batches since the size has changed
	hasWarned   bool
}

// failedBatch is a batch whose items are tried one by one.
type failedBatch struct {
	size  int
	cause error
	open  map[uint64]bool // the IDs of those that have not succeeded yet
}

func newFailedBatch(items []*JobItem, cause error) failedBatch {
	failed := failedBatch{size: len(items), cause: cause, open: map[uint64]bool{}}
	for _, item := range items {
		failed.open[item.id] = true
	}
	return failed
}

func (b *batchSize) get() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.size
}

// noteSuccess follows a call that has succeeded. failed is its worker's latest batch that has not.
func (b *batchSize) noteSuccess(items []*JobItem, failed failedBatch) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if failed.open[items[0].id] {
		delete(failed.open, items[0].id)
		if len(failed.open) == 0 {
			b.halveLocked(failed)
		}
		return
	}

	if len(items) >= b.size {
		b.good++
	}
	if b.good >= goodBatches {
		b.size, b.good = min(2*b.size, b.limit), 0
	}
}

func (b *batchSize) halveLocked(failed failedBatch) {
	b.size, b.good = min(b.size, failed.size/2), 0
	if !b.hasWarned {
		b.hasWarned = true
		b.warn(fmt.Sprintf("a batch of %d has failed, but none of its items alone, so batches are halved: %.500v", failed.size, failed.cause))
	}
}

// endBatches follows a call that has reordered its items.
func (b *batchSize) endBatches() {
	b.mu.Lock()
	defer b.mu.Unlock()

	if b.limit > 1 {
		b.size, b.limit = 1, 1
		b.warn("the function has reordered its items, so it gets one at a time from now on: sort a copy, and return the results in the order of the items")
	}
}

// isReordered reports whether the items that remain in the function's slice have another order than before.
func isReordered(given, items []*JobItem) bool {
	positions := make(map[*JobItem]int, len(items))
	for i, item := range items {
		positions[item] = i
	}

	last := 0
	for _, item := range given {
		if position, isKnown := positions[item]; isKnown && position < last {
			return true
		} else if isKnown {
			last = position
		}
	}
	return false
}
