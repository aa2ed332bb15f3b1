package groups

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/actors/internal/job"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/retry"
)

// failurePause separates a failed call of a membership's loop from the next one.
const failurePause = 50 * time.Millisecond

// loopState belongs to the goroutine that takes and finishes a membership's frames. The goroutine
// that answers requests gives it work and waits for it, but only as long as patience.go allows.
type loopState struct {
	work chan struct{} // signals that fetch or flushing is set
	due  atomic.Bool   // the cluster may have frames for the consumer
	// calls is held during the calls that deliver or finish frames, so that Consumer.held can be
	// compared with the state in Redis. It is taken before Consumer.mu.
	calls sync.Mutex

	// Guarded by Consumer.mu:
	fetch     *fetch        // the request for frames that is not complete yet
	flushing  bool          // the updates are to be sent
	busySince time.Time     // since when that work has been waiting for an answer
	latency   time.Duration // a moving average of how long the loop's work takes
	failure   error         // of the loop's last work, unless that preceded the program's current request
	asked     time.Time     // when the last fetch began
	askAt     time.Time     // when to ask for the frames of paused sources; zero if none wait
	exhausted bool          // the cluster had no frame when the current Take had stopped waiting
	starved   bool          // its last frames went back because they came too late
}

// markDue notes that a cluster may have frames. It takes no lock.
func (c *Consumer) markDue(m *membership) {
	m.due.Store(true)
	job.Signal(c.ready)
}

func (c *Consumer) hasOneClusterLocked() bool { return len(c.memberships) == 1 }

// mayCallLocked reports whether a membership's loop may get work. One of several clusters gets none while it is down.
func (c *Consumer) mayCallLocked(m *membership) bool {
	return m.member && (m.down == nil || c.hasOneClusterLocked())
}

func (c *Consumer) startFetchLocked(m *membership, f *fetch) {
	m.wakeLoopLocked()
	m.fetch = f
	m.asked, m.askAt = time.Now(), time.Time{}
	m.due.Store(false)
}

// flushLocked has a membership's updates sent.
func (c *Consumer) flushLocked(m *membership) {
	if c.mayCallLocked(m) && m.needsFlushLocked() {
		m.wakeLoopLocked()
		m.flushing = true
	}
}

func (c *Consumer) flushAllLocked() {
	for _, m := range c.memberships {
		c.flushLocked(m)
	}
}

// needsFlushLocked leaves a doubt to the next fetch while a credit is out, because reconciling would
// return a frame whose message is on its way.
func (m *membership) needsFlushLocked() bool {
	return m.hasUpdatesLocked() || (m.uncertain && m.credit.out == 0)
}

func (m *membership) wakeLoopLocked() {
	if m.fetch == nil && !m.flushing {
		m.busySince = time.Now()
	}
	job.Signal(m.work)
}

// runLoop does a membership's work until ctx ends.
func (c *Consumer) runLoop(ctx context.Context, m *membership) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-m.work:
		}

		if err := c.work(ctx, m); err != nil {
			retry.Sleep(ctx, failurePause)
		}
	}
}

// work makes the fetch that is asked for, or else sends the updates. A fetch carries them too.
func (c *Consumer) work(ctx context.Context, m *membership) (err error) {
	m.calls.Lock()
	defer m.calls.Unlock()
	defer job.Signal(c.ready)
	c.mu.Lock()
	defer c.mu.Unlock()

	began := time.Now()
	switch {
	case m.fetch != nil:
		err = c.fetchLocked(ctx, m, m.fetch)
		m.fetch, m.failure = nil, err
	case m.flushing:
		bounded, cancel := c.boundLocked(ctx)
		defer cancel()
		if err = c.reconcileLocked(bounded, m); err != nil {
			err = m.failLocked(err, began)
			m.failure = err
		}
	default:
		return nil
	}

	m.busySince = time.Now()
	if errors.Is(err, wire.ErrTooLarge) { // the cluster is well
		err = nil
	}
	m.noteLatencyLocked(time.Since(began), err)

	// More updates may have been noted during the call.
	m.flushing = m.needsFlushLocked() && (err == nil || m.down == nil)
	if m.flushing {
		job.Signal(m.work)
	}

	return err
}
