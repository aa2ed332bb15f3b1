package main

import (
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// Entry holds the statistics since the journal was last reset.
type Entry struct {
	Written, Read int
	// Lost and Changed count acknowledged frames that were missing or had other bytes.
	Lost, Changed int
	// LongestStop is the longest gap between acknowledged writes, including the current one.
	LongestStop time.Duration
	// Master served the last read, through Socket. Socket is empty for TCP.
	Master wire.Endpoint
	Socket string
	// Failed is the most recent error.
	Failed string
}

// journal keeps an Entry. Safe for concurrent use.
type journal struct {
	mu    sync.Mutex
	entry Entry     // guarded by mu
	acked time.Time // guarded by mu; the last acknowledged write, or the start
}

func newJournal() *journal { return &journal{acked: time.Now()} }

func (j *journal) wrote() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.stopLocked()
	j.entry.Written++
	j.acked = time.Now()
}

func (j *journal) stopLocked() {
	j.entry.LongestStop = max(j.entry.LongestStop, time.Since(j.acked))
}

func (j *journal) read(lost, changed bool, master wire.Endpoint, socket string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.entry.Read++
	if lost {
		j.entry.Lost++
	}
	if changed {
		j.entry.Changed++
	}
	j.entry.Master, j.entry.Socket = master, socket
}

func (j *journal) failed(desc string, err error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.entry.Failed = desc + ": " + err.Error()
}

// sample returns the statistics, and resets them if anew is true.
func (j *journal) sample(reset bool) Entry {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.stopLocked()
	e := j.entry
	if reset {
		j.entry, j.acked = Entry{Master: e.Master, Socket: e.Socket}, time.Now()
	}
	return e
}
