package ingest

import (
	"context"
	"encoding/base64"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/framedb/framedb/actors/ingest/spool"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

// A partition carries the frames of one source to one target, in order. It normally writes
// from memory. After a failed or slow write, or when a frame must be durable, all frames
// go through the spool until the spool is empty again. Its writer goroutine writes to the
// target, and its spiller goroutine appends to the spool.
type partition struct {
	service *Service
	key     partitionKey
	id      string // identifies the partition in Redis
	log     *slog.Logger

	frames, bytes atomic.Int64 // written since the partition was created

	largestRecord int64     // used only by the writer: the buffer size that the spool needs
	idlePauses    int       // used only by the writer: how often in a row a run without a backlog found shared memory full
	fullAt        time.Time // used only by the writer: when a frame last found it full

	// Used only by the writer: the last frame that was stored, and where.
	written   frames.LaneSeq
	writtenTo Destination

	// Used only by the writer, for frames that may not fit their cluster.
	refused       frames.LaneSeq // the last large frame that failed
	emptyRefusals int            // how often in a row an empty cluster has refused it
	drainedTo     frames.LaneSeq // the last finished frame of a batch that has failed halfway

	opening sync.Mutex // held while the spool is opened or closed

	mu          sync.Mutex
	target      Target        // guarded by mu: from the latest route
	queue       []*entry      // guarded by mu: to be written
	inFlight    []*entry      // guarded by mu: being written; older than queue and spill
	spill       []*entry      // guarded by mu: to be spooled
	spooling    bool          // guarded by mu: queue is empty, and new entries go to spill
	slow        bool          // guarded by mu: spooling because writing took too long
	spool       *spool.Log    // guarded by mu; nil until it is needed
	hasOldSpool bool          // guarded by mu: an earlier run left a spool, which is not open yet
	writing     bool          // guarded by mu: the writer runs
	spilling    bool          // guarded by mu: the spiller runs
	onDisk      bool          // guarded by mu: the spiller is appending a batch
	retired     bool          // guarded by mu: closed; a new partition may replace it
	full        error         // guarded by mu: why the last append failed
	fullUntil   time.Time     // guarded by mu: frames are refused until then
	lastErr     error         // guarded by mu: the error of the last write
	idle        time.Time     // guarded by mu: when the writer last ended
	directSince time.Time     // guarded by mu: when spooling last ended
	wake        chan struct{} // capacity 1; wakes the writer
}

func newPartition(s *Service, key partitionKey) *partition {
	sum := xxh3.HashString128(string(key.source) + "\x00" + string(key.target)).Bytes()
	id := identity{Spool: s.id.Spool}
	return &partition{
		service: s, key: key, id: id.partition(sum[:]),
		log:  s.log.With("source", key.source, "target", key.target),
		wake: make(chan struct{}, 1),
	}
}

// partition returns a partition ID that is unique to this spool directory.
func (id identity) partition(sum []byte) string {
	return base64.RawURLEncoding.EncodeToString(append([]byte{byte(id.Spool >> 24), byte(id.Spool >> 16), byte(id.Spool >> 8), byte(id.Spool)}, sum...))
}

// add queues entries, or fails them if the partition refuses frames. It returns false if the
// partition is retired and the caller must look it up again.
func (p *partition) add(t *Target, entries []*entry) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.target = *t
	paused := p.service.pressure.paused(p.key.source, t.NodeTag)
	if err := p.refusalLocked(paused, entries[0].noSpool); err != nil {
		for _, e := range entries {
			e.finished = true
			e.call.report(e.frame, err, false, frames.Stored{})
			p.dropLocked(e)
		}
		return true
	}
	if p.retired {
		return false
	}
	now := time.Now()
	for _, e := range entries {
		e.at = now
		e.seq = frames.LaneSeq{Epoch: p.service.id.Epoch, N: p.service.seq.Add(1)}
		if e.acked() {
			e.call.report(e.frame, nil, false, frames.Stored{})
		}
	}
	if !p.spooling && (paused || entries[0].level.Promise == ingest.Durable && !t.Storage) {
		p.startSpoolingLocked()
	}
	if p.spooling {
		p.spill = append(p.spill, entries...)
	} else {
		p.queue = append(p.queue, entries...)
	}
	p.kickLocked()
	return true
}

// refusalLocked returns why the partition refuses frames now, or nil.
func (p *partition) refusalLocked(paused, noSpool bool) error {
	switch {
	case p.retired || p.service.writing.Err() != nil:
		return p.service.checkRunning() // nil if a new partition will replace this one
	case paused && !p.service.hasSpool():
		return overloaded(time.Second, "back-pressure has paused the source, and this agent has no spool")
	case noSpool && (paused || p.spooling):
		return notSpooled()
	case p.spooling && p.full != nil && time.Now().Before(p.fullUntil):
		return p.full
	}
	return nil
}

// startSpoolingLocked sends all entries in memory to the spool, in order. That includes
// the batch in flight: if its write succeeds, the spooled copy is deduplicated.
func (p *partition) startSpoolingLocked() {
	if p.spooling || !p.service.hasSpool() {
		return
	}
	p.spooling = true
	for _, e := range p.inFlight {
		e.tried = true
	}
	for _, e := range append(p.inFlight[:len(p.inFlight):len(p.inFlight)], p.queue...) {
		if !e.finished && !e.noSpool {
			p.spill = append(p.spill, e)
		}
	}
	p.abandonLocked(p.queue, notSpooled())
	p.queue = nil
}

// abandonLocked fails the entries that must not be spooled.
func (p *partition) abandonLocked(entries []*entry, err error) {
	for _, e := range entries {
		if e.noSpool {
			p.endLocked(e, finalError(err, e.tried), false, frames.Stored{})
		}
	}
}

func notSpooled() error {
	return wire.Errorf(wire.CodeUnavailable, "the target is down or slow, and this frame is not spooled")
}

// resume makes the partition drain the frames that an earlier run left in the spool before
// it writes new ones.
func (p *partition) resume() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.hasOldSpool = p.spool == nil
	p.startSpoolingLocked()
	p.kickLocked()
}

// tooSlow starts spooling because a write has exceeded Config.SpillAfter.
func (p *partition) tooSlow() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.slow = p.service.hasSpool()
	p.startSpoolingLocked()
	p.kickLocked()
}

// kickLocked starts the writer and the spiller if they have work and are idle.
func (p *partition) kickLocked() {
	if len(p.spill) > 0 && !p.spilling {
		p.spilling = true
		p.service.work.Go(p.runSpiller)
	}
	if !p.writing && p.service.writing.Err() == nil && (len(p.queue) > 0 || p.spooling) {
		p.writing = true
		p.service.work.Go(func() { p.runWriter(p.service.writing) })
	}
	p.wakeWriter()
}

// wakeWriter wakes the writer.
func (p *partition) wakeWriter() {
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// endLocked reports an entry's result, at most once, and releases its data.
func (p *partition) endLocked(e *entry, err error, spooled bool, s frames.Stored) {
	if e.finished {
		return
	}
	e.finished = true
	if !e.acked() {
		e.call.report(e.frame, err, spooled, s)
	} else if err != nil && isPermanent(err) {
		p.log.Error("dropping a frame that was acknowledged as received: its destination refuses it", "frame", e.Key.String(), "err", err)
		p.service.metrics.dropped.Inc()
	}
	p.dropLocked(e)
}

// holdLocked adds a reference to an entry's data; dropLocked removes one.
func (p *partition) holdLocked(e *entry) {
	e.call.data.hold()
	e.held++
}

func (p *partition) dropLocked(e *entry) {
	if e.held--; e.held == 0 {
		e.Sizes, e.pairs = nil, nil
	}
	e.call.data.drop()
}

// openSpool opens the spool if it is not open.
func (p *partition) openSpool() (*spool.Log, error) {
	p.opening.Lock()
	defer p.opening.Unlock()
	p.mu.Lock()
	log := p.spool
	p.mu.Unlock()
	if log != nil {
		return log, nil
	}
	cfg := p.service.cfg
	log, err := spool.Open(spoolOf(cfg.SpoolDir, p.key), spool.Config{
		MaxBytes: cfg.SpoolBytes, MaxAge: cfg.SpoolAge, MinFree: cfg.SpoolMinFree, DiskLimit: cfg.SpoolDiskLimit,
		SyncEvery: cfg.SyncEvery, Quota: p.service.quota, OnDamage: p.damaged, Open: cfg.open,
	})
	if err != nil {
		return nil, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.spool, p.hasOldSpool = log, false
	return log, nil
}

func (p *partition) damaged(d spool.Damage) {
	if d.Torn {
		p.log.Warn("truncated an incomplete, unacknowledged record at the end of the spool", "damage", d)
		return
	}
	p.log.Error("the spool is damaged; skipping the damaged records", "damage", d)
	p.service.metrics.damaged.Add(float64(d.Lost))
}

// pause waits for d, a poke or the end of ctx.
func (p *partition) pause(ctx context.Context, d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-p.wake:
	case <-ctx.Done():
	}
}

func newBackoff() retry.Backoff { return retry.NewBackoff(40*time.Millisecond, 3*time.Second) }

// depth returns the backlog in memory and on disk.
func (p *partition) depth() (memory int, d spool.Depth) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.spool != nil {
		d = p.spool.Depth()
	}
	return len(p.queue) + len(p.inFlight) + len(p.spill), d
}
