package placement

import (
	"sync"
	"time"
)

const (
	// diskInterval is the pause between two writes that probe the disk.
	diskInterval = 10 * time.Second
	// hangsAfter is how long such a write may take.
	hangsAfter = 15 * time.Second
)

// Disk notices that a node's disk hangs. It is safe for concurrent use. A nil *Disk never hangs.
type Disk struct {
	// Write writes to the disk and syncs. Its result does not matter, because an error is no hang.
	Write func()

	mu      sync.Mutex
	began   time.Time // guarded by mu: of the latest write
	writing bool      // guarded by mu
}

// hangs reports whether a write is overdue, and starts the next one if it is time. It never blocks.
func (d *Disk) hangs() bool {
	if d == nil {
		return false
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.writing && time.Since(d.began) >= diskInterval {
		d.began, d.writing = time.Now(), true
		go d.write() // nobody can wait for it
	}
	return d.writing && time.Since(d.began) >= hangsAfter
}

func (d *Disk) write() {
	d.Write()

	d.mu.Lock()
	defer d.mu.Unlock()
	d.writing = false
}
