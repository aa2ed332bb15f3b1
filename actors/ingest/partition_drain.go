package ingest

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/framedb/framedb/actors/ingest/spool"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

const (
	// maxRecordedBatch limits the frames in a batch of a recorded source. A much larger batch
	// would only fit once the recorder's group is empty.
	maxRecordedBatch = 256
	// stallPause is the time between two questions about a recorder that has stalled.
	stallPause = 100 * time.Millisecond
)

// drain writes up to maxDrains batches from the spool, or one if a recorder sets the pace.
func (p *partition) drain(ctx context.Context) error {
	log, err := p.openSpool()
	if err != nil {
		p.setTrouble(err)
		return err
	}
	target, err := p.current()
	if err != nil {
		p.setTrouble(err)
		return err
	}

	settings := p.settings()
	batches, limit := maxDrains, settings.batchFrames()
	if to, paces := target.Destination.(recorderPacer); paces && to.IsRecorded(p.key.source) {
		batches, limit = 1, int(min(log.Depth().Records, uint64(limit), maxRecordedBatch))
		if limit == 0 { // an earlier run has left an empty spool
			p.setTrouble(nil)
			return nil
		}

		// This comes before the grant, which other partitions may need meanwhile.
		if err := to.AwaitRecorder(ctx, p.key.source, limit); err != nil {
			return p.holdBack(ctx, err)
		}
	}

	memory := p.service.memory
	size := max(minDrain, p.largestRecord, min(settings.batchBytes(), log.Depth().Bytes, memory.reserve()/2))
	total := size
	if batches > 1 && 2*size <= memory.reserve() {
		total = 2 * size
	}
	grant, err := memory.wait(ctx, forDrain, total)
	if err != nil {
		return err
	}
	defer grant.Release()
	buf := grant.Buffer(int(total))
	log.Rewind()
	d := drainer{partition: p, log: log, storage: target.Storage, limit: limit, buf: buf[:size], spare: buf[size:]}
	err = d.run(ctx, batches)
	if log.Empty() {
		p.largestRecord = 0
	}
	p.setTrouble(err)
	return err
}

// holdBack ends a drain after AwaitRecorder has failed, and shows the cause in the status.
// The next drain reads the route again, so it follows a source that has moved.
func (p *partition) holdBack(ctx context.Context, cause error) error {
	p.setTrouble(cause)
	if errors.Is(cause, wire.ErrOverloaded) {
		// The writer's backoff is too long here: the pacer takes a long pause for an outage.
		retry.Sleep(ctx, stallPause)
		return ctx.Err()
	}

	p.service.metrics.retries.Inc()
	return cause
}

func (p *partition) setTrouble(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lastErr = err
}

// recorderPacer is a Destination whose sources may be recorded. A spool drains faster than a
// recorder writes, whose group would drop the difference.
type recorderPacer interface {
	// IsRecorded reports whether a recorder gets the frames of a source.
	IsRecorded(source wire.SourceID) bool
	// AwaitRecorder returns nil when n more frames of a source should be written. It returns
	// ErrOverloaded while they should wait for a recorder that has stalled.
	AwaitRecorder(ctx context.Context, source wire.SourceID, n int) error
}

// drainer moves batches from a spool to their destination.
type drainer struct {
	partition *partition
	log       *spool.Log
	storage   bool
	limit     int
	buf       []byte // of the current batch
	spare     []byte // for reading ahead; empty if the records are too large for that
}

func (d *drainer) run(ctx context.Context, batches int) error {
	read := func() drainBatch { return d.read(d.buf) }
	for range batches {
		now := read()
		if now.err != nil {
			return now.err
		}
		if len(now.batch.Records) == 0 {
			d.ack(now.batch) // the read may have skipped damaged records
			d.partition.largestRecord = max(d.partition.largestRecord, now.batch.Need)
			return nil
		}
		var readAhead sync.WaitGroup
		if len(d.spare) > 0 {
			d.buf, d.spare = d.spare, d.buf
			readAhead.Go(func() {
				next := d.read(d.buf)
				read = func() drainBatch { return next }
			})
		}
		err := d.writeFitting(ctx, now.entries)
		if readAhead.Wait(); err != nil {
			return err
		}
		d.partition.service.metrics.expired.Add(float64(now.expired))
		d.ack(now.batch)
		if ctx.Err() != nil || d.partition.pausedNow() || d.partition.service.memory.drainsShouldYield() {
			break
		}
	}
	return ctx.Err()
}

func (d *drainer) ack(b spool.Batch) {
	if err := d.log.Ack(b); err != nil {
		d.partition.log.Warn("cannot save the spool position; after a crash, frames are replayed and deduplicated", "err", err)
	}
	d.partition.wakeWriter()
}

// read reads the next batch into buf.
func (d *drainer) read(buf []byte) drainBatch {
	var r drainBatch
	r.batch, r.err = d.log.Read(buf, d.limit)
	for _, rec := range r.batch.Records {
		e, err := parseRecord(rec, d.partition.key.source, d.storage)
		switch {
		case err != nil:
			d.partition.reject(rec.Index, "", err)
		case e.expired(time.Since(rec.At)):
			r.expired++
		default:
			r.entries = append(r.entries, e)
		}
	}
	return r
}

// writeFitting stores entries in requests that fit the target's memory. A frame that never fits
// goes to the dead-letter directory.
func (d *drainer) writeFitting(ctx context.Context, entries []*entry) error {
	// The spool advances by whole batches, so a retry reads the finished requests again.
	p := d.partition
	for len(entries) > 0 && !entries[0].seq.After(p.drainedTo) {
		entries = entries[1:]
	}

	for len(entries) > 0 {
		target, err := p.current()
		if err != nil {
			return err
		}

		n := target.fittingEntries(entries)
		if err := d.writeOrSave(ctx, &target, entries[:n]); err != nil {
			return err
		}
		p.drainedTo = entries[n-1].seq
		entries = entries[n:]
	}
	p.drainedTo = frames.LaneSeq{}
	return nil
}

// writeOrSave stores one request of writeFitting, in which a large frame is alone.
func (d *drainer) writeOrSave(ctx context.Context, t *Target, entries []*entry) error {
	p, first := d.partition, entries[0]
	err := t.checkFits(first.Sizes)
	if err == nil {
		err = d.write(ctx, entries)
		if !p.neverFits(ctx, t, first, err) {
			return err
		}
	}

	return p.saveDeadLetter(first, err)
}

// write stores entries. If the batch is permanently refused, it stores them one by one.
func (d *drainer) write(ctx context.Context, entries []*entry) error {
	if entries = d.partition.withoutWritten(entries); len(entries) == 0 {
		return nil
	}
	_, err := d.partition.store(ctx, entries)
	switch {
	case err == nil:
		bytes := int64(0)
		for _, e := range entries {
			bytes += e.bytes
		}
		d.partition.service.metrics.drainedFrames(len(entries), bytes)
		return nil
	case !isPermanent(err):
		d.partition.service.metrics.retries.Inc()
		return err
	case len(entries) == 1 && wire.CodeOf(err) == wire.CodePrecondition:
		return d.partition.saveDeadLetter(entries[0], err)
	case len(entries) == 1:
		d.partition.reject(entries[0].seq.N, entries[0].Key.String(), err)
		return nil
	}
	for i := range entries {
		if err := d.write(ctx, entries[i:i+1]); err != nil {
			return err
		}
	}
	return nil
}

// withoutWritten leaves out the frames that a slow write has stored while they went to the spool, if
// their source has moved since. Only the destination that has them would recognize them.
func (p *partition) withoutWritten(entries []*entry) []*entry {
	if target, err := p.current(); err != nil || target.Destination == p.writtenTo {
		return entries
	}
	for len(entries) > 0 && entries[0].seq.Epoch == p.written.Epoch && !entries[0].seq.After(p.written) {
		entries = entries[1:]
	}
	return entries
}

// reject drops a spooled frame that can never be written.
func (p *partition) reject(record uint64, key string, err error) {
	p.log.Error("dropping an unusable frame from the spool", "record", record, "frame", key, "err", err)
	p.service.metrics.dropped.Inc()
}

func (p *partition) pausedNow() bool {
	p.mu.Lock()
	tag := p.target.NodeTag
	p.mu.Unlock()
	return p.service.pressure.paused(p.key.source, tag)
}
