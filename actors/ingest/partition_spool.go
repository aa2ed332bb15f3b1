package ingest

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/framedb/framedb/actors/ingest/spool"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/retry"
)

// maxSpill bounds the bytes that are appended with one sync.
const maxSpill = 32 << 20

// runSpiller appends the entries in l.spill to the spool until none is left. At most one
// spiller runs per partition. It outlives the writers, because shutdown spools the frames
// in memory.
func (l *partition) runSpiller() {
	for {
		batch, sync := l.nextSpill()
		if len(batch) == 0 {
			return
		}
		err := l.append(batch, sync)
		l.mu.Lock()
		l.onDisk = false
		if err == nil {
			l.full = nil
			for _, e := range batch {
				l.endLocked(e, nil, true, frames.Stored{})
				l.dropLocked(e)
			}
			l.poke()
			l.mu.Unlock()
			continue
		}
		l.unspillLocked(batch, err)
		l.mu.Unlock()
		if l.waitForRoom() {
			return
		}
	}
}

// nextSpill returns the next entries to append. An empty batch ends the spiller.
func (l *partition) nextSpill() (batch []*entry, sync bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	bytes, most := int64(0), min(maxSpill, l.service.cfg.SpoolBytes/8)
	for len(l.spill) > 0 {
		e := l.spill[0]
		if !e.finished {
			if bytes += e.bytes; len(batch) > 0 && bytes > most {
				break
			}
			l.holdLocked(e)
			batch = append(batch, e)
			sync = sync || !e.acked()
		}
		l.spill = l.spill[1:]
	}
	l.onDisk = len(batch) > 0
	if len(batch) == 0 {
		l.spill, l.spilling = nil, false
		l.poke()
	}
	return batch, sync
}

// append appends entries to the spool.
func (l *partition) append(batch []*entry, sync bool) error {
	log, err := l.openSpool()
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
		l.service.metrics.spooled(len(batch), bytes, time.Since(start))
	}
	return err
}

// unspillLocked handles a failed append. Unacknowledged entries in the batch and in spill
// fail; acknowledged entries wait for a retry.
func (l *partition) unspillLocked(batch []*entry, err error) {
	why := fullSpool(err)
	if l.full == nil {
		l.log.Warn("cannot append to the spool", "err", why)
	}
	l.full, l.fullTill = why, time.Now().Add(why.RetryAfter)
	all := append(batch[:len(batch):len(batch)], l.spill...)
	l.spill = nil
	for _, e := range all {
		switch {
		case e.finished:
		case e.acked():
			l.spill = append(l.spill, e)
		default:
			l.service.metrics.refused.WithLabelValues("spool").Inc()
			l.endLocked(e, finalError(why, e.tried), false, frames.Stored{})
		}
	}
	for _, e := range batch {
		l.dropLocked(e)
	}
	l.poke()
}

// fullSpool converts an append error into the producer's error: ErrDiskFull or
// ErrOverloaded, both with RetryAfter.
func fullSpool(err error) *wire.Error {
	code := wire.CodeOverloaded
	if errors.Is(err, wire.ErrDiskFull) {
		code = wire.CodeDiskFull
	}
	why := wire.Errorf(code, "cannot spool the frame (it is durable, or its target is down or slow): %v", err)
	why.RetryAfter = cmp.Or(wire.AsError(err).RetryAfter, time.Second)
	return why
}

// waitForRoom waits until the append may be retried. It returns true if the spiller must
// end, because spill is empty or the service is stopping.
func (l *partition) waitForRoom() bool {
	l.mu.Lock()
	wait := time.Until(l.fullTill)
	l.mu.Unlock()
	ended := l.service.writing.Err() != nil
	if !ended {
		retry.Sleep(l.service.writing, wait)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.spill) > 0 && !ended {
		return false
	}
	l.spilling = false
	return true
}

const (
	// minDrain is the smallest buffer to drain with.
	minDrain = 64 << 10
	// maxDrains is how many batches a partition drains before it yields its memory.
	maxDrains = 16
)

// drained is one batch on its way from the spool.
type drained struct {
	batch   spool.Batch
	entries []*entry
	expired int // counted after the write, because a batch that fails is read again
	err     error
}

// idleFor is how long an unused spool or partition stays open.
const idleFor = 10 * time.Second

// maintain syncs the spool. It also closes an unused spool to free disk space. It reports
// whether the partition has been idle for idleFor.
func (l *partition) maintain() bool {
	l.mu.Lock()
	log := l.spool
	spare := log != nil && !l.spooling && time.Since(l.directSince) > idleFor
	idle := !l.writing && !l.spilling && !l.idle.IsZero() && time.Since(l.idle) > idleFor
	l.kickLocked()
	l.mu.Unlock()
	if log != nil && l.service.cfg.SyncEvery > 0 {
		if err := log.Sync(); err != nil {
			l.log.Error("the spool cannot be synced: a power cut would lose the last frames", "err", err)
		}
	}
	if spare {
		l.closeSpool()
	}
	return idle
}

// closeSpool closes the spool unless it is in use.
func (l *partition) closeSpool() {
	l.opening.Lock()
	defer l.opening.Unlock()
	l.mu.Lock()
	log := l.spool
	if l.spooling || l.spilling {
		log = nil
	} else {
		l.spool = nil
	}
	l.mu.Unlock()
	if log == nil {
		return
	}
	if err := log.Close(); err != nil {
		l.log.Warn("the spool cannot be closed", "err", err)
	}
}

// retire closes the partition if it is idle. A replacement may be created only after retire
// returns, because both would use the same spool.
func (l *partition) retire() bool {
	l.mu.Lock()
	if l.writing || l.spilling || l.spooling || len(l.queue) > 0 || len(l.spill) > 0 {
		l.mu.Unlock()
		return false
	}
	l.retired = true
	l.mu.Unlock()
	l.closeSpool()
	return true
}

// flush waits until all frames in memory are written or spooled, or until the deadline.
func (l *partition) flush(deadline time.Time) {
	for time.Now().Before(deadline) {
		l.mu.Lock()
		done := len(l.queue) == 0 && len(l.inFlight) == 0 && len(l.spill) == 0
		l.mu.Unlock()
		if done {
			return
		}
		retry.Sleep(context.Background(), 5*time.Millisecond)
	}
}

// spillAll starts spooling all frames that are in memory.
func (l *partition) spillAll() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.queue)+len(l.inFlight) > 0 {
		l.startSpoolingLocked()
		l.kickLocked()
	}
}

// close closes a partition whose goroutines have ended. Frames that were neither stored nor
// spooled fail. Those acknowledged as received are lost, as that level allows.
func (l *partition) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	lost := 0
	for _, e := range append(l.queue, l.spill...) {
		if e.finished {
			continue
		}
		if e.acked() {
			lost++
		}
		gone := wire.Errorf(wire.CodeUnavailable, "the agent is stopping and could neither store nor spool the frame")
		l.endLocked(e, finalError(gone, e.tried), false, frames.Stored{})
	}
	l.queue, l.spill = nil, nil
	if lost > 0 {
		l.log.Error("frames that were acknowledged as received are lost: the agent is stopping and could neither store nor spool them", "frames", lost)
		l.service.metrics.dropped.Add(float64(lost))
	}
	if l.spool != nil {
		if err := l.spool.Close(); err != nil {
			l.log.Error("the spool cannot be closed", "err", err)
		}
	}
	l.retired = true
}
