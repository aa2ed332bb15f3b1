package memory

import (
	"slices"
	"sync"
	"time"

	"github.com/framedb/framedb/actors/round"
	"github.com/framedb/framedb/actors/routing"
)

// Record holds the state that survives a restart of an instance actor. It is safe for
// concurrent use.
type Record struct {
	*round.Record
	// Outbox holds the messages to publish on the cluster's Redis.
	Outbox *routing.Outbox

	conns   *Conns
	past    Past          // guarded by the round.Turn
	stamper stamper       // guarded by the round.Turn
	backups backupTracker // guarded by the round.Turn

	mu              sync.Mutex
	seen            Observation      // guarded by mu: the last observation
	loss            lossDetector     // guarded by mu
	handoverRequest *handoverRequest // guarded by mu: nil if no hand-over is pending
}

// NewRecord makes the record of one cluster.
func NewRecord(password string, turn round.Turn) *Record {
	return &Record{Record: round.NewRecord(turn), Outbox: routing.NewOutbox(), conns: NewConns(password)}
}

// Close closes the connections and fails all waiting calls with err.
func (r *Record) Close(err error) {
	r.conns.Close()
	r.Record.Close(err)
	r.endHandover(r.pendingHandover(), err)
}

func (r *Record) setObservation(o Observation) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.seen = o
}

// Seen returns the members and time of the last observation, or zero values before the
// first.
func (r *Record) Seen() (members []Member, at time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.seen.Members), r.seen.At
}
