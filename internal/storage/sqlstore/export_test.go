package sqlstore

import "time"

// SetAnswerLimit sets how long an attempt must have lasted to count as timed out.
func (b *Backend) SetAnswerLimit(d time.Duration) { b.answerLimit = d }

// WaitingInserts returns the number of puts that wait for a shared transaction.
func (b *Backend) WaitingInserts() int {
	b.inserts.mu.Lock()
	defer b.inserts.mu.Unlock()
	return len(b.inserts.waiting)
}

// OnTiKV reports whether puts ask TiKV for its space.
func (b *Backend) OnTiKV() bool { return b.limits.onTiKV }
