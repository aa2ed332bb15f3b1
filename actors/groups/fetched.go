package groups

import (
	"slices"
	"sync/atomic"
	"time"
)

// staleAfter is how long a frame that came too late for one answer waits for the next. The
// membership's next renewal then gives it back, before a move would stop waiting for it.
const staleAfter = 2 * time.Second

// fetchedFrame is a frame with its data, on its way to the program. It waits for a later answer if
// its cluster was slow, or if it has failed before and must come alone.
type fetchedFrame struct {
	Frame
	release func()
}

// addFetchedLocked queues frames that were read together. Their data is freed with the last of them.
func (c *Consumer) addFetchedLocked(read *Frames) {
	var users atomic.Int64
	users.Store(int64(len(read.List)) + 1)
	release := func() {
		if users.Add(-1) == 0 {
			read.Release()
		}
	}
	defer release()

	for _, f := range read.List {
		c.fetched = append(c.fetched, fetchedFrame{f, release})
	}
	c.pruneFetchedLocked()
}

// pruneFetchedLocked frees the frames that the consumer has given up before the program got them.
func (c *Consumer) pruneFetchedLocked() {
	c.fetched = slices.DeleteFunc(c.fetched, func(f fetchedFrame) bool {
		if c.held[f.ID].unsent {
			return false
		}
		if f.loan != nil {
			f.loan.End()
		}
		f.release()

		return true
	})
}

// fillLocked moves fetched frames into the answer. If a pause prevents that, it returns its end.
func (c *Consumer) fillLocked(t *taking, now time.Time) (pausedUntil time.Time) {
	size, moved := t.all.bytes(), len(t.all.List)
	for !t.full {
		if pausedUntil = c.pauseLocked(now); !pausedUntil.IsZero() || len(c.fetched) == 0 {
			break
		}

		f := c.fetched[0]
		h := c.held[f.ID]
		if len(t.all.List) > 0 && (h.Failures > 0 || c.repeatsSource(t.all.List, &h)) {
			t.full = true
			break
		}

		c.fetched[0] = fetchedFrame{}
		c.fetched = c.fetched[1:]
		c.markSentLocked(f.Frame, h, now)
		t.all.List = append(t.all.List, f.Frame)
		t.all.releases = append(t.all.releases, f.release)

		size += int(f.Length)
		t.full = h.Failures > 0 || len(t.all.List) >= t.Frames || size >= maxAnswer
	}
	if moved == 0 && len(t.all.List) > 0 {
		t.until = now.Add(t.Linger)
	}

	return pausedUntil
}

// repeatsSource reports whether a frame would be the second of its source in a batch, with keep_last 1.
// Redis prevents that, but a slow cluster's frame was asked for before the batch began.
func (c *Consumer) repeatsSource(batch []Frame, h *heldFrame) bool {
	source := h.Frame.Source()

	return c.groupPlan(h.membership.cluster.Name()).KeepLast == 1 && slices.ContainsFunc(batch, func(f Frame) bool { return f.Source == source })
}

func (c *Consumer) markSentLocked(f Frame, h heldFrame, now time.Time) {
	h.unsent, h.since = false, now
	h.membership.starved = false
	c.held[f.ID] = h
	c.largest = max(c.largest, int(f.Length))

	if f.loan != nil {
		c.lent[f.ID] = f.loan
	}
	if h.isLastDelivery() {
		c.exclusive = f.ID
	}
}

// giveBackLocked returns a frame as unused, unless the program has it. pruneFetchedLocked must follow.
func (c *Consumer) giveBackLocked(id string) {
	if h := c.held[id]; h.unsent {
		delete(c.held, id)
		h.membership.returns[h.Mark] = unused
	}
}

// releaseUnsentLocked returns all frames that were taken for the program but not sent.
func (c *Consumer) releaseUnsentLocked() {
	for _, m := range c.memberships {
		m.abandonFetchLocked()
	}
	for id := range c.held {
		c.giveBackLocked(id)
	}
	c.pruneFetchedLocked()
}

// releaseLateLocked returns the frames of one cluster that came too late for an answer.
func (c *Consumer) releaseLateLocked(m *membership) {
	if m.fetch == nil && len(c.fetched) == 0 {
		return
	}

	m.abandonFetchLocked()
	for id, h := range c.held {
		if h.membership == m && h.Failures == 0 {
			c.giveBackLocked(id)
		}
	}
	c.pruneFetchedLocked()
}

// releaseStaleLocked returns those frames if the program has not asked for them in time. The next
// request then waits for this cluster, so that a slow program gets its frames too.
func (c *Consumer) releaseStaleLocked(m *membership) {
	isStale := func(f fetchedFrame) bool {
		h := c.held[f.ID]
		return h.membership == m && h.Failures == 0 && time.Since(h.since) > staleAfter
	}
	if slices.ContainsFunc(c.fetched, isStale) {
		c.releaseLateLocked(m)
		m.starved = true
	}
}
