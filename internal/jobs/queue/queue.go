// Package queue passes values between the goroutines of a job, whose senders hold locks and must not block.
package queue

import (
	"sync"
	"time"
)

// Queue passes values to one goroutine, and never blocks a sender. The leases of a worker bound
// what it holds. It is safe for concurrent use.
type Queue[T any] struct {
	ready chan struct{} // has an element if there is something to Take

	mu     sync.Mutex
	values []T  // guarded by mu
	closed bool // guarded by mu
}

// New returns an empty Queue.
func New[T any]() *Queue[T] { return &Queue[T]{ready: make(chan struct{}, 1)} }

// Ready has an element if there is something to take.
func (q *Queue[T]) Ready() <-chan struct{} { return q.ready }

// Push does nothing once the queue is closed.
func (q *Queue[T]) Push(value T) {
	q.mu.Lock()
	defer q.mu.Unlock()

	if !q.closed {
		q.values = append(q.values, value)
		Signal(q.ready)
	}
}

// PushWithin is like Push, but may wake the goroutine only after a delay.
func (q *Queue[T]) PushWithin(value T, delay time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return
	}

	if len(q.values) == 0 { // otherwise the goroutine is already due
		time.AfterFunc(delay, func() { Signal(q.ready) })
	}
	q.values = append(q.values, value)
}

// Close keeps the values that are waiting.
func (q *Queue[T]) Close() {
	q.mu.Lock()
	defer q.mu.Unlock()

	q.closed = true
	Signal(q.ready)
}

// Take returns all waiting values, and whether they are the last. Call it after Ready.
func (q *Queue[T]) Take() (values []T, closed bool) {
	q.mu.Lock()
	defer q.mu.Unlock()

	values, q.values = q.values, nil
	return values, q.closed
}

// Signal wakes the goroutine that waits on a channel of capacity 1.
func Signal(wake chan<- struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}
