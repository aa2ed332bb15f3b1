package jobs

import (
	"sync"
	"time"
)

// queue passes values to one goroutine, and never blocks a sender. The leases of a worker bound
// what it holds. It is safe for concurrent use.
type queue[T any] struct {
	ready chan struct{} // has an element if there is something to take

	mu     sync.Mutex
	values []T  // guarded by mu
	closed bool // guarded by mu
}

func newQueue[T any]() *queue[T] { return &queue[T]{ready: make(chan struct{}, 1)} }

// push does nothing once the queue is closed.
func (q *queue[T]) push(value T) {
	q.mu.Lock()
	defer q.mu.Unlock()

	if !q.closed {
		q.values = append(q.values, value)
		signal(q.ready)
	}
}

// pushWithin is like push, but may wake the goroutine only after a delay.
func (q *queue[T]) pushWithin(value T, delay time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return
	}

	if len(q.values) == 0 { // otherwise the goroutine is already due
		time.AfterFunc(delay, func() { signal(q.ready) })
	}
	q.values = append(q.values, value)
}

// close keeps the values that are waiting.
func (q *queue[T]) close() {
	q.mu.Lock()
	defer q.mu.Unlock()

	q.closed = true
	signal(q.ready)
}

// take returns all waiting values, and whether they are the last. Call it after ready.
func (q *queue[T]) take() (values []T, closed bool) {
	q.mu.Lock()
	defer q.mu.Unlock()

	values, q.values = q.values, nil
	return values, q.closed
}

// signal wakes the goroutine that waits on a channel of capacity 1.
func signal(wake chan<- struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}
