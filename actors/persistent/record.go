package persistent

import (
	"sync"

	"github.com/framedb/framedb/actors/round"
)

// Record holds the state that survives an actor's restart. It is safe for concurrent use.
type Record struct {
	*round.Record
	past    Past        // guarded by the round.Turn
	rebuild *rebuildJob // likewise; nil if none has been started

	mu     sync.Mutex
	backup backup // guarded by mu
}

// backup tracks the running backup and the last result.
type backup struct {
	running bool
	ended   *backupResult // until it has been reported
}

// NewRecord makes the record of one persistent instance.
func NewRecord(turn round.Turn) *Record { return &Record{Record: round.NewRecord(turn)} }

// beginBackup marks a backup as running. It returns false if one is already running.
func (r *Record) beginBackup() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.backup.running {
		return false
	}
	r.backup.running = true
	return true
}

func (r *Record) endBackup(end *backupResult) {
	r.mu.Lock()
	r.backup = backup{ended: end}
	r.mu.Unlock()
	r.Poke()
}

// backedUp returns whether a backup is running, and the last result if it is unreported.
func (r *Record) backedUp() (running bool, ended *backupResult) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.backup.running, r.backup.ended
}

// backupReported marks a result as reported.
func (r *Record) backupReported(end *backupResult) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.backup.ended == end {
		r.backup.ended = nil
	}
}
