package membership

import (
	"context"
	"errors"
	"time"

	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/internal/cameras/groups/framedata"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

// failurePause separates a failed call of the loop from the next one.
const failurePause = 50 * time.Millisecond

// Loop makes the calls that take and finish frames, until ctx ends. The goroutine that answers requests
// gives it work and waits for it, but only as long as patience.go allows.
func (m *Membership) Loop(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-m.state.work:
		}

		if err := m.work(ctx); err != nil {
			retry.Sleep(ctx, failurePause)
		}
	}
}

// work makes the fetch that is asked for, or else sends the updates. A fetch carries them too.
func (m *Membership) work(ctx context.Context) (err error) {
	m.calls.Lock()
	defer m.calls.Unlock()
	defer task.Signal(m.set.cfg.Ready)
	m.mu.Lock()
	defer m.mu.Unlock()

	began := time.Now()
	switch {
	case m.state.isFetching():
		err = m.fetchLocked(ctx)
		m.state.endFetch(err)
	case m.state.isFlushing():
		bounded, cancel := m.bound(ctx)
		defer cancel()
		err = m.reconcileLocked(bounded)
		err = m.state.endFlush(err, began)
	default:
		return nil
	}

	return m.state.endWork(err, began, time.Now())
}

// fetchLocked takes frames from the cluster, reads their data, and queues them for the program.
func (m *Membership) fetchLocked(ctx context.Context) error {
	taken, err := m.deliverLocked(ctx)
	now := time.Now()
	m.state.planNextFetch(taken, err, now)
	if err != nil {
		return err
	}

	got := m.state.hold(taken.List, now)
	if len(got) == 0 {
		return nil
	}

	var read *framedata.Batch
	err = m.unlocked(func() (err error) {
		read, err = m.set.cfg.Reader.Read(ctx, m.cluster, got)
		if err != nil {
			return err
		}
		return errors.Join(m.skip(ctx, groupstore.Lost, read.Lost), m.skip(ctx, groupstore.WithoutSize, read.WithoutSize))
	})
	m.state.endRead(got, read, groupstore.SkippedRestarts(taken), err)

	return err
}

// deliverLocked asks the cluster for frames, unless it has pushed one.
func (m *Membership) deliverLocked(ctx context.Context) (groupstore.Delivered, error) {
	taken, isAnswered := m.state.answerLocally()
	if isAnswered {
		return taken, nil
	}

	began := time.Now()
	ctx, cancel := m.bound(ctx)
	defer cancel()

	p := m.state.planDelivery()
	if p.reconcile {
		if err := m.reconcileLocked(ctx); err != nil {
			return taken, m.state.fail(err, began)
		}
	}

	demand := m.state.beginDelivery(p, time.Now())
	err := m.unlocked(func() (err error) {
		if err = m.set.cfg.Host.ReportPassed(ctx, m.cluster); err == nil {
			taken, err = m.store.Deliver(ctx, m.set.cfg.Self, demand)
		}
		return err
	})

	return taken, m.state.endDelivery(demand, taken, err, began)
}

// reconcileLocked sends the updates. The caller holds m.calls too.
func (m *Membership) reconcileLocked(ctx context.Context) error {
	if err := m.sendForwardsLocked(ctx); err != nil {
		return err
	}

	sent := m.state.beginUpdates()
	err := m.unlocked(func() error { return sent.send(ctx, m.store, m.set.cfg.Self) })
	m.state.endUpdates(sent, err)

	return err
}

// skip finishes frames without showing them to the consumer.
func (m *Membership) skip(ctx context.Context, reason groupstore.Outcome, got []groupstore.Delivery) error {
	if len(got) == 0 {
		return nil
	}

	marks := make([]groupstore.Mark, len(got))
	for i, d := range got {
		marks[i] = d.Mark
	}
	if _, err := m.store.EndFrames(ctx, m.set.cfg.Self, reason, marks); err != nil {
		return err
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	for _, d := range got {
		delete(m.state.held, groupstore.ID(&d))
	}

	return nil
}
