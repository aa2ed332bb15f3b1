package ingest

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/framedb/framedb/actors/ingest/spool"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

// maxSpill bounds the bytes that are appended with one sync.
const maxSpill = 32 << 20

// runSpiller appends the entries in l.spill to the spool until none is left. At most one
// spiller runs per partition. It outlives the writers, because shutdown spools the frames
// in memory.
func (p *partition) runSpiller() {
	for {
		batch, sync := p.nextSpill()
		if len(batch) == 0 {
			return
		}
		err := p.append(batch, sync)
		p.mu.Lock()
		p.onDisk = false
		if err == nil {
			p.full = nil
			for _, e := range batch {
				p.endLocked(e, nil, true, frames.Stored{})
				p.dropLocked(e)
			}
			p.wakeWriter()
			p.mu.Unlock()
			continue
		}
		p.unspillLocked(batch, err)
		p.mu.Unlock()
		if p.waitForRoom() {
			return
		}
	}
}

// nextSpill returns the next entries to append. An empty batch ends the spiller.
func (p *partition) nextSpill() (batch []*entry, sync bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	bytes, limit := int64(0), min(maxSpill, p.service.cfg.SpoolBytes/8)
	for len(p.spill) > 0 {
		e := p.spill[0]
		if !e.finished {
			if bytes += e.bytes; len(batch) > 0 && bytes > limit {
				break
			}
			p.holdLocked(e)
			batch = append(batch, e)
			sync = sync || !e.acked()
		}
		p.spill = p.spill[1:]
	}
	p.onDisk = len(batch) > 0
	if len(batch) == 0 {
		p.spill, p.spilling = nil, false
		p.wakeWriter()
	}
	return batch, sync
}

// append appends entries to the spool.
func (p *partition) append(batch []*entry, sync bool) error {
	log, err := p.openSpool()
	if err != nil {
		return err
	}
	payloads := make([]spool.Payload, len(batch))
	bytes := int64(0)
	for i, e := range batch {
		payloads[i] = e.payload()
		bytes += e.bytes
	}
	start := time.Now()
	if _, err = log.Append(payloads, sync); err == nil {
		p.service.metrics.spooled(len(batch), bytes, time.Since(start))
	}
	return err
}

// unspillLocked handles a failed append. Unacknowledged entries in the batch and in spill
// fail; acknowledged entries wait for a retry.
func (p *partition) unspillLocked(batch []*entry, err error) {
	cause := fullSpool(err)
	if p.full == nil {
		p.log.Warn("cannot append to the spool", "err", cause)
	}
	p.full, p.fullUntil = cause, time.Now().Add(cause.RetryAfter)
	all := append(batch[:len(batch):len(batch)], p.spill...)
	p.spill = nil
	for _, e := range all {
		switch {
		case e.finished:
		case e.acked():
			p.spill = append(p.spill, e)
		default:
			p.service.metrics.refused.WithLabelValues("spool").Inc()
			p.endLocked(e, finalError(cause, e.tried), false, frames.Stored{})
		}
	}
	for _, e := range batch {
		p.dropLocked(e)
	}
	p.wakeWriter()
}

// fullSpool converts an append error into the producer's error: ErrDiskFull or
// ErrOverloaded, both with RetryAfter.
func fullSpool(err error) *wire.Error {
	code := wire.CodeOverloaded
	if errors.Is(err, wire.ErrDiskFull) {
		code = wire.CodeDiskFull
	}
	cause := wire.Errorf(code, "cannot spool the frame (it is durable, or its target is down or slow): %v", err)
	cause.RetryAfter = cmp.Or(wire.AsError(err).RetryAfter, time.Second)
	return cause
}

// waitForRoom waits until the append may be retried. It returns true if the spiller must
// end, because spill is empty or the service is stopping.
func (p *partition) waitForRoom() bool {
	p.mu.Lock()
	wait := time.Until(p.fullUntil)
	p.mu.Unlock()
	ended := p.service.writing.Err() != nil
	if !ended {
		retry.Sleep(p.service.writing, wait)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.spill) > 0 && !ended {
		return false
	}
	p.spilling = false
	return true
}

const (
	// minDrain is the smallest buffer to drain with.
	minDrain = 64 << 10
	// maxDrains is how many batches a partition drains before it yields its memory.
	maxDrains = 16
)

// drainBatch is one batch on its way from the spool.
type drainBatch struct {
	batch   spool.Batch
	entries []*entry
	expired int // counted after the write, because a batch that fails is read again
	err     error
}

// idleTimeout is how long an unused spool or partition stays open.
const idleTimeout = 10 * time.Second

// maintain syncs the spool. It also closes an unused spool to free disk space. It reports
// whether the partition has been idle for idleTimeout.
func (p *partition) maintain() bool {
	p.mu.Lock()
	log := p.spool
	spare := log != nil && !p.spooling && time.Since(p.directSince) > idleTimeout
	idle := !p.writing && !p.spilling && !p.idle.IsZero() && time.Since(p.idle) > idleTimeout
	p.kickLocked()
	p.mu.Unlock()
	if log != nil && p.service.cfg.SyncEvery > 0 {
		if err := log.Sync(); err != nil {
			p.log.Error("the spool cannot be synced: a power cut would lose the last frames", "err", err)
		}
	}
	if spare {
		p.closeSpool()
	}
	return idle
}

// closeSpool closes the spool unless it is in use.
func (p *partition) closeSpool() {
	p.opening.Lock()
	defer p.opening.Unlock()
	p.mu.Lock()
	log := p.spool
	if p.spooling || p.spilling {
		log = nil
	} else {
		p.spool = nil
	}
	p.mu.Unlock()
	if log == nil {
		return
	}
	if err := log.Close(); err != nil {
		p.log.Warn("the spool cannot be closed", "err", err)
	}
}

// retire closes the partition if it is idle. A replacement may be created only after retire
// returns, because both would use the same spool.
func (p *partition) retire() bool {
	p.mu.Lock()
	if p.writing || p.spilling || p.spooling || len(p.queue) > 0 || len(p.spill) > 0 {
		p.mu.Unlock()
		return false
	}
	p.retired = true
	p.mu.Unlock()
	p.closeSpool()
	return true
}

// flush waits until all frames in memory are written or spooled, or until the deadline.
func (p *partition) flush(deadline time.Time) {
	for time.Now().Before(deadline) {
		p.mu.Lock()
		done := len(p.queue) == 0 && len(p.inFlight) == 0 && len(p.spill) == 0
		p.mu.Unlock()
		if done {
			return
		}
		retry.Sleep(context.Background(), 5*time.Millisecond)
	}
}

// spillAll starts spooling all frames that are in memory.
func (p *partition) spillAll() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.queue)+len(p.inFlight) > 0 {
		p.startSpoolingLocked()
		p.kickLocked()
	}
}

// close closes a partition whose goroutines have ended. Frames that were neither stored nor
// spooled fail. Those acknowledged as received are lost, as that level allows.
func (p *partition) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	lost := 0
	for _, e := range append(p.queue, p.spill...) {
		if e.finished {
			continue
		}
		if e.acked() {
			lost++
		}
		gone := wire.Errorf(wire.CodeUnavailable, "the agent is stopping and could neither store nor spool the frame")
		p.endLocked(e, finalError(gone, e.tried), false, frames.Stored{})
	}
	p.queue, p.spill = nil, nil
	if lost > 0 {
		p.log.Error("frames that were acknowledged as received are lost: the agent is stopping and could neither store nor spool them", "frames", lost)
		p.service.metrics.dropped.Add(float64(lost))
	}
	if p.spool != nil {
		if err := p.spool.Close(); err != nil {
			p.log.Error("the spool cannot be closed", "err", err)
		}
	}
	p.retired = true
}
