package ingest

import (
	"context"
	"slices"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
)

// runWriter writes until there is nothing to write or ctx ends. At most one
// runs for a partition.
func (p *partition) runWriter(ctx context.Context) {
	backoff := newBackoff()
	for ctx.Err() == nil {
		batch, drain, wait := p.nextBatch()
		var err error
		switch {
		case len(batch) > 0:
			err = p.writeBatch(ctx, batch)
		case drain:
			err = p.drain(ctx)
		case wait > 0:
			p.pause(ctx, wait)
			continue
		default:
			if p.endWriter() {
				return
			}
			continue
		}
		if err == nil {
			backoff.Reset()
			continue
		}
		backoff.Sleep(ctx)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.writing = false
}

// endWriter ends the writer if there is still nothing to do.
func (p *partition) endWriter() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.queue) > 0 || p.spooling {
		return false
	}
	p.writing = false
	p.idle = time.Now()
	return true
}

// pausedPollInterval is the polling interval of a paused writer.
const pausedPollInterval = 500 * time.Millisecond

// nextBatch decides whether the writer writes a batch (which it moves to inFlight), drains
// the spool or waits. If all results are zero, the writer ends.
func (p *partition) nextBatch() (batch []*entry, drain bool, wait time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	paused := p.service.pressure.paused(p.key.source, p.target.NodeTag)
	settings := p.settings()
	if !p.spooling && len(p.queue) > 0 && (paused || p.behindLocked(&settings)) {
		p.slow = !paused
		p.startSpoolingLocked()
		p.kickLocked()
	}
	if p.spooling {
		return nil, p.drainsLocked(paused), pausedPollInterval
	}
	if len(p.queue) == 0 {
		return nil, false, 0
	}
	n, bytes, limit := 0, int64(0), settings.batchFrames()
	if p.target.Local && p.queue[0].noSpool && time.Since(p.fullAt) < singlyAfterFull {
		limit = 1
	}
	for ; n < len(p.queue) && n < limit; n++ {
		if bytes += p.queue[n].bytes; n > 0 && bytes > settings.batchBytes() {
			break
		}
	}
	if remaining := settings.linger() - time.Since(p.queue[0].at); n == len(p.queue) && remaining > 0 && bytes < settings.batchBytes() && n < limit {
		return nil, false, remaining
	}
	p.inFlight = p.queue[:n:n]
	p.queue = p.queue[n:]
	for _, e := range p.inFlight {
		p.holdLocked(e)
	}
	return p.inFlight, false, 0
}

// settings returns the source's current settings, or the defaults if it is unknown.
func (p *partition) settings() Settings {
	route, err := p.service.cfg.Router.Route(p.key.source)
	if err != nil {
		return Settings{}
	}
	return route.Settings
}

// behindLocked reports whether a spool is configured and the oldest queued frame has
// waited longer than the linger time plus Config.SpillAfter.
func (p *partition) behindLocked(settings *Settings) bool {
	return p.service.hasSpool() && time.Since(p.queue[0].at) > settings.linger()+p.service.cfg.SpillAfter
}

// drainsLocked reports whether the spool has records to drain. If it is empty and no
// append is pending, the partition returns to writing from memory.
func (p *partition) drainsLocked(paused bool) bool {
	if paused {
		return false
	}
	if p.hasOldSpool || p.spool != nil && !p.spool.Empty() {
		return true
	}
	if !p.onDisk && (len(p.spill) == 0 && !p.spilling || p.full != nil) {
		// Entries that the full spool refused are written from memory, unless a slow write
		// has stored them since and released their data.
		p.queue, p.spill = slices.DeleteFunc(p.spill, func(e *entry) bool { return e.finished }), nil
		p.spooling, p.slow, p.full = false, false, nil
		p.directSince = time.Now()
		p.wakeWriter()
	}
	return false
}

// writeBatch writes the batch in flight.
func (p *partition) writeBatch(ctx context.Context, batch []*entry) error {
	slow := time.AfterFunc(p.service.cfg.SpillAfter, p.tooSlow)
	stored, err := p.store(ctx, batch)
	slow.Stop()
	p.mu.Lock()
	defer p.mu.Unlock()
	defer func() {
		p.inFlight = nil
		for _, e := range batch {
			p.dropLocked(e)
		}
		p.kickLocked()
	}()
	p.lastErr = err
	switch {
	case err == nil:
		for i, e := range batch {
			p.endLocked(e, nil, false, stored[i])
		}
	case isUnderReplicated(err):
		return p.underReplicatedLocked(batch, stored, err)
	case isPermanent(err) && len(batch) == 1:
		p.lastErr = nil
		p.endLocked(batch[0], err, false, frames.Stored{})
	case isPermanent(err):
		p.mu.Unlock()
		p.writeSingly(ctx, batch)
		p.mu.Lock()
	default:
		p.failedLocked(batch, err)
		return err
	}
	return nil
}

// underReplicatedLocked ends a batch that the master has, and too few replicas. A frame that names a
// number of replicas fails. One with the default level is kept, as while the cluster is down.
func (p *partition) underReplicatedLocked(batch []*entry, stored []frames.Stored, err error) error {
	var kept []*entry
	for i, e := range batch {
		switch {
		case e.masterOnly:
			p.endLocked(e, nil, false, stored[i])
		case e.level.Replicas > 0:
			p.endLocked(e, err, false, frames.Stored{})
		default:
			kept = append(kept, e)
		}
	}
	if len(kept) == 0 {
		p.lastErr = nil
		return nil
	}

	p.failedLocked(kept, err)
	return err
}

// writeSingly writes a refused batch frame by frame, so that only the bad frames fail.
func (p *partition) writeSingly(ctx context.Context, batch []*entry) {
	for i := range batch {
		stored, err := p.store(ctx, batch[i:i+1])
		p.mu.Lock()
		if err != nil && !isPermanent(err) {
			p.failedLocked(batch[i:], err)
			p.mu.Unlock()
			return
		}
		if err != nil {
			stored = []frames.Stored{{}}
		}
		p.endLocked(batch[i], err, false, stored[0])
		p.mu.Unlock()
	}
}

// failedLocked handles a temporary write failure. It spools the batch and all later
// entries. Without a spool, it retries for Config.RetryFor.
func (p *partition) failedLocked(batch []*entry, err error) {
	p.service.metrics.retries.Inc()
	p.log.Debug("frames cannot be written now", "frames", len(batch), "err", err)
	for _, e := range batch {
		e.tried = true
	}
	if p.service.hasSpool() {
		p.abandonLocked(batch, err)
	}
	if p.spooling {
		return // they are on their way to disk already
	}
	if p.service.hasSpool() {
		p.startSpoolingLocked()
		return
	}
	var left []*entry
	for _, e := range batch {
		if !e.acked() && time.Since(e.at) > p.service.cfg.RetryFor {
			p.endLocked(e, finalError(err, e.tried), false, frames.Stored{})
		} else {
			left = append(left, e)
		}
	}
	p.queue = append(left, p.queue...)
}

// finalError returns the error of an abandoned frame. If a write was attempted, the
// outcome is unknown.
func finalError(err error, attempted bool) error {
	if !attempted || wire.CodeOf(err) == wire.CodeOutcomeUnknown {
		return err
	}
	unknown := wire.Errorf(wire.CodeOutcomeUnknown, "the frame may or may not be stored (a retry is safe): %v", err)
	unknown.RetryAfter = wire.AsError(err).RetryAfter
	return unknown
}

// store writes entries to the target's current destination.
func (p *partition) store(ctx context.Context, batch []*entry) ([]frames.Stored, error) {
	target, err := p.current()
	if err != nil {
		return nil, err
	}
	lane := frames.Lane{ID: p.id, Frames: make([]frames.LaneFrame, len(batch))}
	opts := frames.PutOptions{Replicas: frames.MasterOnly, ReplicaTimeout: p.service.cfg.ReplicaTimeout}
	bytes := int64(0)
	for i, e := range batch {
		lane.Frames[i] = e.laneFrame(&target)
		need := e.replicas()
		if e.call == nil { // from the spool
			need = min(need, target.Replicas)
		}
		opts.Replicas = max(opts.Replicas, need)
		bytes += e.bytes
	}
	if target.Storage {
		opts.Replicas = 0
	}
	start := time.Now()
	stored, err := p.storeAt(ctx, &target, lane, opts, batch[0].noSpool)
	p.service.metrics.wrote(len(batch), bytes, time.Since(start), err)
	if err == nil {
		p.frames.Add(int64(len(batch)))
		p.bytes.Add(bytes)
		p.written, p.writtenTo = batch[len(batch)-1].seq, target.Destination
	}
	return stored, err
}

// current returns the target from the latest route.
func (p *partition) current() (Target, error) {
	route, err := p.service.cfg.Router.Route(p.key.source)
	if err != nil && wire.CodeOf(err) != wire.CodeNotFound {
		return Target{}, err
	}
	target, found := p.targetIn(&route)
	if !found {
		return Target{}, p.strandedError()
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	p.target = target
	return target, nil
}
