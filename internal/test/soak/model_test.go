package soak

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
)

var allSizes = []string{"8x8", "4x4", "2x2"}

var (
	received   = ingest.Level{Promise: ingest.Received}
	master     = ingest.Level{Promise: ingest.Master}
	replicated = ingest.Level{Promise: ingest.Replicated, Replicas: 1}
	durable    = ingest.Level{Promise: ingest.Durable}
)

// frame models one frame. Its references are divided among the workers, and each worker
// changes only its own share. The count is therefore the sum of the shares, in whatever
// order Redis runs the commands.
type frame struct {
	key     wire.FrameKey // zero if sent without a key; the data then identifies the frame
	source  wire.SourceID
	id      wire.RequestID
	sizes   []string
	version int // for keys that are overwritten
	count   int64
	owner   *worker // holds all references; nil if they may be shared

	level ingest.Level
	st    atomic.Pointer[guarantees]
}

// guarantees records the guarantees for an acknowledged frame.
type guarantees struct {
	when   killCounts // when it was sent
	level  ingest.Level
	fenced bool // replicated to all members, so it cannot be lost
}

// killCounts is a snapshot of the kill counters fixture.era and fixture.life.
type killCounts struct{ era, life int64 }

func (fx *fixture) now() killCounts { return killCounts{fx.era.Load(), fx.life.Load()} }

// data is the frame in one size: bytes that no other frame, size or version has.
func (f *frame) data(size string) []byte {
	text := fmt.Sprintf("%s %s %s v%d of %s; ", f.key, f.id, size, f.version, f.source)
	n := int(xxh3.HashString(text) % 3000)
	if n%20 == 0 {
		n *= 15
	}
	return []byte(strings.Repeat(text, 1+n/len(text)))
}

func (f *frame) String() string {
	st := f.st.Load()
	if st == nil {
		st = &guarantees{}
	}
	return fmt.Sprintf("%s%s v%d (asked for %s, got %s, fenced %v)", f.key, f.id, f.version, f.level, st.level, st.fenced)
}

// wire is the frame as it is sent.
func (f *frame) wire() ingest.Frame {
	out := ingest.Frame{Key: f.key, ID: f.id, Count: &f.count}
	for _, s := range f.sizes {
		out.Sizes = append(out.Sizes, ingest.Size{Name: s, Data: f.data(s)})
	}
	return out
}

// mustExist reports whether the frame must exist now, provided that it has references.
func (f *frame) mustExist(now killCounts) bool {
	st := f.st.Load()
	switch {
	case st.fenced || f.level == replicated:
		return true // spooled frames are also written with replication
	case st.when.era != now.era:
		return false
	}
	return st.level.Promise != ingest.Received || st.when.life == now.life
}

// visible reports whether a reader must find it at once.
func (f *frame) visible(now killCounts) bool {
	st := f.st.Load()
	if st.fenced || st.level == replicated {
		return true
	}
	return st.level == master && st.when.era == now.era
}

// isDurable reports whether the frame is stored and no fault can lose it.
func (f *frame) isDurable() bool {
	st := f.st.Load()
	return st.fenced || st.level == replicated
}

func (f *frame) fence() {
	st := *f.st.Load()
	st.fenced = true
	f.st.Store(&st)
}

// hold is a worker's share of a frame.
type hold struct {
	f *frame
	n int64
	// extra counts references added by retain. They are not decremented until they are fully
	// replicated. Otherwise, after a failover that loses the retain, the decrement would
	// consume other workers' references.
	extra int64
}

// share is a number of references that one worker passes to another.
type share struct {
	f *frame
	n int64
}

// inbox receives shares from other workers.
type inbox struct {
	mu     sync.Mutex
	shares []share
}

func (in *inbox) put(s share) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.shares = append(in.shares, s)
}

func (in *inbox) take() []share {
	in.mu.Lock()
	defer in.mu.Unlock()
	all := in.shares
	in.shares = nil
	return all
}

// spentFrame is a frame that an old client decremented to zero directly in Redis.
type spentFrame struct {
	f         *frame
	when      killCounts
	confirmed bool // the client received the reply
}

// uncertainCall is an interrupted call that was never retried.
type uncertainCall struct {
	made  []*frame // set for a write
	holds []*hold  // set for a decrement, with the amounts in by
	by    []int64
}

// record is a request that was sent and may be retried.
type record struct {
	sent   time.Time  // first attempt
	when   killCounts // latest attempt
	fenced bool
	made   *produced // set for a write
	count  *counted  // set for a change of counts
}
