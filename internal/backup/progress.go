package backup

import "sync"

// Progress is how far a backup, restore or verification has come.
type Progress struct {
	// Objects and Bytes count what was transferred, already present or skipped.
	Objects, Bytes int64
	// TotalObjects and TotalBytes are the totals at the start. They are estimates if the
	// instance changes.
	TotalObjects, TotalBytes int64
	// Moved is how many bytes of objects went to or came from S3.
	Moved int64
}

// tracker accumulates and reports progress. It is safe for concurrent use.
type tracker struct {
	mu     sync.Mutex
	p      Progress
	report func(Progress) // may be nil; called with mu held
}

func (t *tracker) add(d Progress) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.p.Objects += d.Objects
	t.p.Bytes += d.Bytes
	t.p.TotalObjects += d.TotalObjects
	t.p.TotalBytes += d.TotalBytes
	t.p.Moved += d.Moved
	if t.report != nil {
		t.report(t.p)
	}
}

func (t *tracker) now() Progress {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.p
}
