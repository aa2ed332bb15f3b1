package ingest

import (
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/internal/memory/framewrite"
)

// entry is one frame on its way to one target.
type entry struct {
	// Write has the Time, Format and Meta that the producer gave. Its Announce is true if Count was
	// set while the target had consumer groups, so that it includes their reference.
	framewrite.Write
	call  *call
	frame int // index in call.frames
	level ingest.Level
	at    time.Time
	seq   frames.LaneSeq
	pairs []frames.Pair
	bytes int64
	// arrived is the default of Time.
	arrived time.Time
	// unique is true if the frame has neither a key nor an ID of its producer. Nobody can send it
	// again, so Redis need not remember its token.
	unique bool
	// keyed is true if the producer has given the key, by which a persistent instance recognizes a retry.
	keyed   bool
	noSpool bool // see ingest.Level.NoSpool
	// masterOnly is true if the frame waits for no replica.
	masterOnly bool

	held     int  // guarded by partition.mu: references to the call's data
	tried    bool // guarded by partition.mu: a write may have succeeded
	finished bool // guarded by partition.mu: it is written, spooled or failed
}

// complete builds the Redis key-value pairs of the entry.
func (e *entry) complete() {
	e.pairs = e.Pairs()
	for _, s := range e.Sizes {
		e.bytes += int64(len(s.Data))
	}
}

// laneFrame returns the frame as the target stores it now, which may be long after the entry
// was made.
func (e *entry) laneFrame(t *Target) frames.LaneFrame {
	f := frames.LaneFrame{
		Seq: e.seq, Frame: e.Key.String(), Token: e.Token, Pairs: e.pairs, TTL: e.TTL, Announce: t.Groups,
		Time: e.Time, Format: e.Format, Meta: e.Meta,
	}
	if e.unique || (e.keyed && t.Storage) {
		f.Token = framewrite.NoToken()
	}
	if f.Time.IsZero() && t.Groups {
		f.Time = e.arrived
	}
	if !e.Announce && t.RefCount != nil {
		f.LeastCount = *t.RefCount
	}
	return f
}

// replicas returns the entry's wish for frames.PutOptions. A larger number includes all smaller ones.
func (e *entry) replicas() int {
	if e.masterOnly {
		return frames.MasterOnly
	}
	return e.level.Replicas
}

// acked reports whether the frame was acknowledged on receipt. Such a frame must not fail.
func (e *entry) acked() bool { return e.level.Promise == ingest.Received }
