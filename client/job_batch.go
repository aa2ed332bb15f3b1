package client

import (
	"fmt"
	"math"
	"slices"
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
	// wrongCounts has how many results the function has returned for another number of items.
	wrongCounts []int
}

// failedBatch is a batch whose pieces are tried. It may itself lie within a piece of another.
type failedBatch struct {
	size   int
	cause  error
	within batchPiece
	open   int // the items that have not succeeded yet
}

// batchPiece is the zero value for an item whose batch has not failed.
type batchPiece struct {
	of     *failedBatch
	number int
}

// pieceAt returns an item's piece. A failed piece goes singly, so a good item is in three calls at most.
func (f *failedBatch) pieceAt(position int) batchPiece {
	count := max(int(math.Sqrt(float64(f.size))), 2)
	if f.within.of != nil {
		count = f.size
	}
	return batchPiece{of: f, number: ((position+1)*count - 1) / f.size}
}

// wrongCountError is returned for a call with another number of results than of items, or with one that may fit by chance.
type wrongCountError struct{ results, items int }

func (e wrongCountError) Error() string {
	if e.results == e.items {
		return fmt.Sprintf("the function returns %d results for other batch sizes too", e.results)
	}
	return fmt.Sprintf("the function has returned %d results for %d items: return one for each", e.results, e.items)
}

func (b *batchSize) noteWrongCount(results int) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if !slices.Contains(b.wrongCounts, results) {
		b.wrongCounts = append(b.wrongCounts, results)
	}
}

// mayFitByChance reports whether so many items must go singly, because the function may always return that many results.
func (b *batchSize) mayFitByChance(items int) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return items > 1 && slices.Contains(b.wrongCounts, items)
}

func (b *batchSize) get() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.size
}

// noteSuccess follows a call that has succeeded.
func (b *batchSize) noteSuccess(call *jobCall) {
	b.mu.Lock()
	defer b.mu.Unlock()

	for failed := call.piece.of; failed != nil; failed = failed.within.of {
		failed.open -= len(call.items)
		if failed.open == 0 {
			b.halveLocked(failed)
		}
	}

	if call.piece.of == nil && len(call.items) >= b.size {
		b.good++
	}
	if b.good >= goodBatches {
		b.size, b.good = min(2*b.size, b.limit), 0
	}
}

func (b *batchSize) halveLocked(failed *failedBatch) {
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
