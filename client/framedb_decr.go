package client

import (
	"context"
	"errors"
	"slices"
	"strconv"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/replicawait"
)

// maxDecrCalls bounds the DecrBatchKeys calls that wait in a delete channel.
const maxDecrCalls = 1024

// RegisterFrameDeleteChannel makes DecrBatchKeys asynchronous for the source. A goroutine
// collects decrements for a few milliseconds, merges those with the same key and applies
// them as one batch.
//
// Errors: ErrAlreadyExists, ErrInvalidArgument.
func (db *FrameDB) RegisterFrameDeleteChannel(source wire.SourceID) error {
	if err := source.Validate(); err != nil {
		return wire.InField("source", err)
	}
	db.mu.Lock()
	defer db.mu.Unlock()
	switch {
	case db.closed:
		return errDBClosed()
	case db.deleters[source] != nil:
		return wire.Errorf(wire.CodeAlreadyExists, "source %q already has a delete channel", source)
	}
	d := &deleteChannel{db: db, source: source, queue: newQueue[[]wire.Decrement](maxDecrCalls)}
	db.deleters[source] = d
	db.work.Go(d.run)
	return nil
}

// DecrBatchKeys lowers the reference counts of a source's frames and deletes the frames
// that reach zero. A decrement without sizes deletes all known sizes of the source (see
// [frames.Cluster.Learn]), plus the required sizes or, if none are set, the sizes in the
// mapping's metadata.
//
// By default it applies the batch immediately, in atomic steps of wire.MaxDecrements keys,
// and returns the results in batch order. Automatic retries never count twice. To retry
// the call yourself, pass the same batch and the same ID (see [WithRequestID]). A
// different batch is always applied separately.
//
// If the source has a delete channel, DecrBatchKeys queues the batch and returns no
// results. It blocks while 1,024 calls are queued. Close flushes the queue. Each decrement
// is retried until it is applied exactly once. A decrement is logged and dropped if the
// stored count is not an integer, if it depends on invalid sizes in the metadata, or if
// its outcome stays unknown for nine minutes. Redis forgets the idempotency token after
// ten minutes, so a later retry could count twice.
//
// Errors: ErrInvalidArgument, ErrConflict (invalid sizes in the metadata), ErrOverloaded
// (the queue is full), ErrOutcomeUnknown (no reply within RetryFor). For a batch above
// wire.MaxDecrements, earlier steps stay applied or queued.
func (db *FrameDB) DecrBatchKeys(ctx context.Context, source wire.SourceID, batch []wire.Decrement) ([]wire.Decremented, error) {
	return db.DecrBatchKeysWith(ctx, source, batch, frames.DecrementOptions{})
}

// DecrBatchKeysWith is like [FrameDB.DecrBatchKeys], but can wait for replicas. A call that
// waits bypasses the source's delete channel.
//
// ErrUnavailable with Field "replicas" means that the master has applied the batch, but too few
// replicas confirmed it in time. A retry with the same ID changes nothing, and waits again.
func (db *FrameDB) DecrBatchKeysWith(ctx context.Context, source wire.SourceID, batch []wire.Decrement, opts frames.DecrementOptions) ([]wire.Decremented, error) {
	if err := db.checkOpen(); err != nil {
		return nil, err
	}
	db.mu.Lock()
	d := db.deleters[source]
	db.mu.Unlock()
	if d == nil || opts.Replicas != 0 {
		return db.decrement(ctx, source, requestID(ctx), batch, opts)
	}
	batch = slices.Clone(batch) // the caller may reuse its slice
	sizes := db.requiredSizes()
	for i, d := range batch {
		if hasNoSizes(d) {
			d.Sizes = sizes // for validation only; the required sizes may still change
		}
		if err := frames.CheckDecrement(d); err != nil {
			return nil, wire.InField("decrements["+strconv.Itoa(i)+"]", err)
		}
	}
	for part := range slices.Chunk(batch, wire.MaxDecrements) {
		if err := d.queue.put(ctx, part); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// decrement applies the batch in steps. Each step derives its token from the batch's, so
// the whole call is idempotent.
func (db *FrameDB) decrement(ctx context.Context, source wire.SourceID, token wire.RequestID, batch []wire.Decrement, opts frames.DecrementOptions) ([]wire.Decremented, error) {
	results := make([]wire.Decremented, 0, len(batch))
	for part := range slices.Chunk(batch, wire.MaxDecrements) {
		step := token
		if n := len(results); n > 0 {
			step += wire.RequestID("/" + strconv.Itoa(n))
		}
		err := db.withRoute(ctx, source, func(ts targets) error {
			stepResults, err := db.decrementStep(ctx, source, ts.best(db.tags), step, part, opts)
			if err == nil {
				results = append(results, stepResults...)
			}
			return err
		})
		if err != nil {
			return results, err
		}
	}
	return results, nil
}

// decrementStep applies a batch on the current cluster and, if frames are missing, on the
// source's former clusters. Each cluster gets the whole batch with the same token, so
// retries stay idempotent even if the source moves. A frame exists on only one cluster.
func (db *FrameDB) decrementStep(ctx context.Context, source wire.SourceID, t target, token wire.RequestID, batch []wire.Decrement, opts frames.DecrementOptions) ([]wire.Decremented, error) {
	sizes, err := db.defaultSizes(t, batch)
	if err != nil {
		return nil, err
	}
	results, err := t.cluster.DecrementWith(ctx, token, batch, sizes, opts)
	if lacksRoute(err) {
		results, err = db.client.DecrementFramesWith(WithRequestID(ctx, token), source, wire.DecrementFrames{NodeTag: t.NodeTag, Decrements: batch}, opts)
		return results, wrapTargetError(t, err)
	}
	if err != nil {
		return nil, wrapTargetError(t, err)
	}
	r := db.routeOf(source)
	for _, cluster := range r.formerClusters(t) {
		if !slices.ContainsFunc(results, func(r wire.Decremented) bool { return r.Missing }) {
			break
		}
		before, err := db.decrementFormer(ctx, cluster, token, batch, sizes, opts)
		if errors.Is(err, wire.ErrOutcomeUnknown) || replicawait.IsUnconfirmed(err) {
			return nil, err
		} else if err != nil {
			r.suspend(cluster)
			db.log.Info("cannot decrement on the source's former cluster", "source", source, "cluster", cluster.Name(), "err", err)
			continue
		}
		for i := range results {
			if d, ok := before[results[i].Key]; ok && results[i].Missing {
				results[i] = d
			}
		}
	}
	return results, nil
}

// decrementFormer applies the batch on a former cluster and returns the results by key. It
// skips counts that are not integers instead of failing, because the batch is already
// applied on the current cluster.
func (db *FrameDB) decrementFormer(ctx context.Context, c *frames.Cluster, token wire.RequestID, batch []wire.Decrement, sizes []string, opts frames.DecrementOptions) (map[string]wire.Decremented, error) {
	ctx, cancel := context.WithTimeout(ctx, formerTimeout+replicawait.For(opts.Replicas, opts.ReplicaTimeout).Longest())
	defer cancel()
	for {
		results, err := c.DecrementWith(ctx, token, batch, sizes, opts)
		if err == nil {
			return byKey(results), nil
		}
		rest := dropRejected(batch, err)
		if len(rest) == len(batch) {
			return nil, err
		}
		db.log.Error("skipping an invalid count on the source's former cluster", "cluster", c.Name(), "err", err)
		batch = rest
	}
}

func byKey(results []wire.Decremented) map[string]wire.Decremented {
	m := make(map[string]wire.Decremented, len(results))
	for _, r := range results {
		m[r.Key] = r
	}
	return m
}

// defaultSizes returns the default sizes, if any decrement in the batch needs them.
func (db *FrameDB) defaultSizes(t target, batch []wire.Decrement) ([]string, error) {
	if !slices.ContainsFunc(batch, hasNoSizes) {
		return nil, nil
	}
	if sizes := db.requiredSizes(); len(sizes) > 0 {
		return sizes, nil
	}
	return sizesOf(t)
}

// hasNoSizes reports whether d names no sizes.
func hasNoSizes(d wire.Decrement) bool { return len(d.Sizes) == 0 }
