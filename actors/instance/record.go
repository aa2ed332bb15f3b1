package instance

import (
	"slices"
	"sync"
	"time"

	"github.com/framedb/framedb/actors/round"
	"github.com/framedb/framedb/actors/routing"
)

// Record is what has to outlive a restart of an instance actor. Safe for
// concurrent use.
type Record struct {
	*round.Record
	// Outbox holds what is to be published on the cluster's Redis.
	Outbox *routing.Outbox

	conns *Conns
	past  Past // belongs to the holder of the turn

	mu   sync.Mutex
	seen Observation  // guarded by mu: the last one
	loss lossDetector // guarded by mu
	asks *asked       // guarded by mu: nil when nobody asks for another master
}

// NewRecord makes the record of one cluster.
func NewRecord(password string, turn round.Turn) *Record {
	return &Record{Record: round.NewRecord(turn), Outbox: routing.NewOutbox(), conns: NewConns(password)}
}

// Close ends the connections and whatever waits, with err.
func (r *Record) Close(err error) {
	r.conns.Close()
	r.Record.Close(err)
	r.endHandover(r.asking(), err)
}

func (r *Record) saw(o Observation) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.seen = o
}

// Seen returns the last observation and when it was made; the zero one before
// the first.
func (r *Record) Seen() (members []Member, at time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.seen.Members), r.seen.At
}
