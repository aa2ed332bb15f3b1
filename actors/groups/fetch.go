package groups

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/framedb/framedb/actors/groups/internal/timing"
	"github.com/framedb/framedb/actors/internal/job"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/clusterpool"
	"github.com/framedb/framedb/internal/groupstore"
)

// fetch is one request to a cluster for frames and their data. Its fields are guarded by Consumer.mu.
type fetch struct {
	groupstore.Demand
	push      bool // it may leave a credit if it gets no frame
	last      bool // its Take has stopped waiting
	abandoned bool // its frames go back as unused
}

func (m *membership) abandonFetchLocked() {
	if m.fetch != nil {
		m.fetch.abandoned = true
	}
}

// fetchLocked takes frames from a cluster, reads their data, and adds them to c.fetched. If the data
// cannot be read, they go back as unused. The caller holds m.calls too.
func (c *Consumer) fetchLocked(ctx context.Context, m *membership, f *fetch) error {
	taken, err := c.deliverLocked(ctx, m, f)
	if err != nil {
		m.exhausted = f.last
		m.due.Store(true)
		return err
	}
	c.planNextFetchLocked(m, f, taken)

	got := c.holdLocked(m, f, taken.List)
	if len(got) == 0 {
		return nil
	}

	read := &Frames{}
	err = c.unlocked(func() error { return c.read(ctx, read, m, got) })
	if err != nil {
		m.exhausted = f.last
		for _, d := range got {
			c.giveBackLocked(d.id())
		}
	}
	c.refetchBehindRestartsLocked(m, got, groupstore.SkippedRestarts(taken))
	c.addFetchedLocked(read)

	return err
}

// refetchBehindRestartsLocked keeps the report of a restart in order. If the frame with that report
// is skipped, Redis moves the report to the source's next delivery. So the source's later frames in
// got are released and fetched again. sources lists the sources for which Deliver skipped such a frame.
func (c *Consumer) refetchBehindRestartsLocked(m *membership, got []delivery, sources []wire.SourceID) {
	for _, d := range got {
		switch {
		case len(sources) > 0 && slices.Contains(sources, d.Frame.Source()):
			c.giveBackLocked(d.id())
			m.due.Store(true)
		case d.Restarted && !c.held[d.id()].unsent:
			sources = append(sources, d.Frame.Source())
		}
	}
}

// deliverLocked asks a cluster for frames, unless it has pushed one.
func (c *Consumer) deliverLocked(ctx context.Context, m *membership, f *fetch) (taken groupstore.Delivered, err error) {
	if d, ok := m.credit.redeemLocked(); ok {
		return groupstore.Delivered{List: []groupstore.Delivery{d}, More: true}, nil
	}
	if f.abandoned {
		m.due.Store(true)
		return taken, nil
	}

	began := time.Now()
	ctx, cancel := c.boundLocked(ctx)
	defer cancel()

	demand, push := f.Demand, f.push
	m.checkMasterLocked()
	if m.uncertain && m.credit.out != 0 {
		// Reconciling would return a frame whose message is on its way. That follows next time.
		demand.Frames, push = 0, false
		m.due.Store(true)
	} else if m.uncertain || len(m.returns)+len(m.forwards) > 0 {
		if err := c.reconcileLocked(ctx, m); err != nil {
			return taken, m.failLocked(err, began)
		}
	}

	demand.Done = slices.Clone(m.acks)
	m.credit.renewLocked(&demand, push && c.hasOneClusterLocked()) // several clusters could each push a frame
	err = c.unlocked(func() (err error) {
		if err = c.witness.reportPassed(ctx, m.cluster); err == nil {
			taken, err = clusterpool.Groups(m.cluster).Deliver(ctx, c.self, demand)
		}
		return err
	})
	if err != nil && demand.Withdraw != 0 {
		m.uncertain = true
	}

	switch {
	case errors.Is(err, wire.ErrNotFound):
		job.Signal(m.changed) // makes sync rejoin the group
		err = nil
	case err != nil && !errors.Is(err, wire.ErrTooLarge):
		return taken, m.failLocked(err, began)
	}
	m.acks = slices.Delete(m.acks, 0, len(demand.Done))
	if !taken.Credited {
		m.credit.out = 0
	}

	return taken, err
}

// planNextFetchLocked decides whether a cluster is asked again without a notification.
func (c *Consumer) planNextFetchLocked(m *membership, f *fetch, taken groupstore.Delivered) {
	if len(taken.List)+taken.Unreadable > 0 {
		if taken.More || c.hasOneClusterLocked() {
			m.due.Store(true)
		}
		return
	}

	m.exhausted = f.last
	if taken.More { // their sources are paused, or are in the batch already
		m.askAt = time.Now().Add(min(cmp.Or(taken.RetryIn, timing.PollInterval), timing.PollInterval))
	}
}

// holdLocked records that the consumer holds frames. Every frame passes here on its way to a
// program. One of a source that the consumer does not name goes back: Redis may not have assigned
// that source again since the consumer's ID came back with other sources.
func (c *Consumer) holdLocked(m *membership, f *fetch, list []groupstore.Delivery) []delivery {
	got := make([]delivery, 0, len(list))
	for _, d := range list {
		switch {
		case f.abandoned:
			m.returns[d.Mark] = unused
		case !c.names(d.Frame.Source()):
			m.returns[d.Mark] = unused
			m.exhausted = f.last
			m.redescribeLocked()
		default:
			held := delivery{Delivery: d, membership: m}
			got = append(got, held)
			c.forgetLocked(held.id()) // a new master may deliver a frame that waits in c.fetched
			c.held[held.id()] = heldFrame{membership: m, Delivery: d, since: time.Now(), unsent: true}
		}
	}

	return got
}

// names reports whether the consumer may get the frames of a source.
func (c *Consumer) names(source wire.SourceID) bool {
	r := c.readSet.Load()
	return r.targets[source] != nil || r.named.Has(source)
}
