package backup

import "sync"

// Progress is how far a backup, restore or verification has come.
type Progress struct {
	// Objects and Bytes count what was transferred, already present or skipped.
	Objects, Bytes int64
	// TotalObjects and TotalBytes are the totals at the start. They are estimates if the
	// instance changes.
	TotalObjects, TotalBytes int64
	// Transferred is how many bytes of objects went to or came from S3.
	Transferred int64
}

// tracker accumulates and reports progress. It is safe for concurrent use.
type tracker struct {
	mu       sync.Mutex
	progress Progress
	report   func(Progress) // may be nil; called with mu held
}

func (t *tracker) add(d Progress) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.progress.Objects += d.Objects
	t.progress.Bytes += d.Bytes
	t.progress.TotalObjects += d.TotalObjects
	t.progress.TotalBytes += d.TotalBytes
	t.progress.Transferred += d.Transferred
	if t.report != nil {
		t.report(t.progress)
	}
}

func (t *tracker) snapshot() Progress {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.progress
}
