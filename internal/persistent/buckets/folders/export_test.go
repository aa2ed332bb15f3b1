package folders

import "time"

// HoldSyncs lets the folder's later records wait until something asks for their sync.
func (d *Dir) HoldSyncs() { d.unsynced.delay = time.Hour }

// Unsynced returns the number of records that wait for their sync.
func (d *Dir) Unsynced() int {
	d.unsynced.mu.Lock()
	defer d.unsynced.mu.Unlock()
	return len(d.unsynced.names)
}

// MaxUnsynced is how many records may wait.
const MaxUnsynced = maxUnsynced
