package ingest

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/framewrite"
	"github.com/framedb/framedb/internal/memory/redismaster"
)

// Limits of the writes to one cluster.
const (
	maxWrites     = 2 // one is prepared while another is in flight
	maxWriteBytes = 16 << 20
	maxWritePairs = 5000
)

// pingAfter is how long a subscription may be idle before it is pinged.
const pingAfter = 15 * time.Second

// Memory stores frames in an in-memory cluster. It combines concurrent writes of several
// partitions into one pipeline.
type Memory struct {
	cluster *frames.Cluster

	slots chan struct{} // one element for each pipeline in flight

	mu      sync.Mutex
	waiting []*write // guarded by mu
}

var (
	_ Destination = (*Memory)(nil)
	_ Messenger   = (*Memory)(nil)
)

// NewMemory returns a Destination that writes to c. Each cluster should have only one.
func NewMemory(c *frames.Cluster) *Memory {
	return &Memory{cluster: c, slots: make(chan struct{}, maxWrites)}
}

// write is the pending batch of one partition.
type write struct {
	batch frames.Lane
	opts  frames.PutOptions
	bytes int
	pairs int

	stored []frames.Stored
	err    error
	done   chan struct{} // closed when stored and err are set
}

// Store implements Destination. A caller that gets a slot writes for all waiting callers.
func (m *Memory) Store(ctx context.Context, batch frames.Lane, opts frames.PutOptions) ([]frames.Stored, error) {
	w := &write{batch: batch, opts: opts, done: make(chan struct{})}
	for _, f := range batch.Frames {
		for _, p := range f.Pairs {
			w.bytes += len(p.Value)
			w.pairs++
		}
	}
	m.mu.Lock()
	m.waiting = append(m.waiting, w)
	m.mu.Unlock()
	defer m.withdraw(w)
	for slots := m.slots; ; {
		select {
		case <-w.done:
			return w.stored, w.err
		case slots <- struct{}{}:
		}
		if !m.writeNext(ctx, w) {
			slots = nil
		}
	}
}

// writeNext writes the next group and frees the caller's slot. It returns false if own is no
// longer queued. After a panic, the writes of the group fail as unavailable.
func (m *Memory) writeNext(ctx context.Context, own *write) bool {
	group := m.take(own)
	panicked := true
	defer func() {
		for _, w := range group {
			if panicked {
				w.err = wire.Errorf(wire.CodeUnavailable, "the writer of cluster %s has crashed", m.cluster.Name())
			}
			close(w.done)
		}
		<-m.slots
	}()
	m.writeAll(ctx, group)
	panicked = false
	return len(group) > 0
}

// withdraw returns when nothing uses the values of w. It has work to do only after a panic
// in a group that w was not part of.
func (m *Memory) withdraw(w *write) {
	select {
	case <-w.done:
		return
	default:
	}
	m.mu.Lock()
	at := slices.Index(m.waiting, w)
	if at >= 0 {
		m.waiting = slices.Delete(m.waiting, at, at+1)
	}
	m.mu.Unlock()
	if at < 0 {
		<-w.done
	}
}

// take dequeues as many writes as fit into one pipeline, or none if own is no longer queued.
func (m *Memory) take(own *write) []*write {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !slices.Contains(m.waiting, own) {
		return nil
	}
	n, bytes, pairs := 0, 0, 0
	for _, w := range m.waiting {
		bytes, pairs = bytes+w.bytes, pairs+w.pairs
		if n > 0 && (bytes > maxWriteBytes || pairs > maxWritePairs) {
			break
		}
		n++
	}
	group := m.waiting[:n:n]
	m.waiting = m.waiting[n:]
	return group
}

// writeAll stores the group in one transaction. If that is permanently refused, it stores
// each write separately, so that one partition cannot fail the others.
func (m *Memory) writeAll(ctx context.Context, group []*write) {
	if len(group) == 0 {
		return
	}
	batches := make([]frames.Lane, len(group))
	opts := framewrite.Options{Once: true, Replicas: frames.MasterOnly}
	for i, w := range group {
		batches[i] = w.batch
		opts.Replicas = max(opts.Replicas, w.opts.Replicas)
		opts.ReplicaTimeout = max(opts.ReplicaTimeout, w.opts.ReplicaTimeout)
	}
	stored, err := framewrite.StoreLanes(ctx, (*redismaster.Client)(m.cluster), batches, opts)
	if err != nil && len(group) > 1 && isPermanent(err) {
		for _, w := range group {
			m.writeAll(ctx, []*write{w})
		}
		return
	}
	for i, w := range group {
		w.stored, w.err = stored[i], err
		if isUnderReplicated(err) && w.opts.Replicas == frames.MasterOnly {
			w.err = nil
		}
	}
}

// isPermanent reports whether the frame itself causes err, so that a retry cannot succeed.
func isPermanent(err error) bool {
	switch wire.CodeOf(err) {
	case wire.CodeInvalidArgument, wire.CodeTooLarge, wire.CodeMalformed, wire.CodeMissingField, wire.CodePrecondition:
		return true
	case wire.CodeConflict:
		return wire.AsError(err).Field == "meta" // the source has no groups
	}
	return false
}

// isUnderReplicated reports whether err says that the master has the frames and too
// few replicas do.
func isUnderReplicated(err error) bool {
	var e *wire.Error
	return errors.As(err, &e) && e != nil && e.Code == wire.CodeUnavailable && e.Field == "replicas"
}

// Publish implements Messenger.
func (m *Memory) Publish(ctx context.Context, channel string, message []byte) error {
	rdb, err := m.cluster.Redis(ctx)
	if err != nil {
		return err
	}
	return rdb.Publish(ctx, channel, message).Err()
}

// Subscribe implements Messenger.
func (m *Memory) Subscribe(ctx context.Context, pattern string, f func(channel string, message []byte)) error {
	rdb, err := m.cluster.Redis(ctx)
	if err != nil {
		return err
	}
	sub := rdb.PSubscribe(ctx, pattern)
	defer sub.Close()
	defer context.AfterFunc(ctx, func() { sub.Close() })()
	for pinged := false; ctx.Err() == nil; {
		m, err := sub.ReceiveTimeout(ctx, pingAfter)
		var timeout net.Error
		switch {
		case errors.As(err, &timeout) && timeout.Timeout() && !pinged:
			pinged = true
			if err := sub.Ping(ctx); err != nil {
				return err
			}
			continue
		case err != nil:
			return err
		}
		pinged = false
		if m, ok := m.(*redis.Message); ok {
			f(m.Channel, []byte(m.Payload))
		}
	}
	return ctx.Err()
}
