package groups

import (
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/actors/groups/internal/timing"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/groupstore"
)

// credit is a membership's permission for Redis to push one frame. One is out only while Take waits.
type credit struct {
	latest atomic.Pointer[push] // from the listener

	// Guarded by Consumer.mu:
	last    groupstore.Credit // the highest number so far
	out     groupstore.Credit // the credit whose frame the consumer will accept
	since   time.Time         // when out was left
	revoked groupstore.Credit // the credit whose frame has to go back; see updates
}

// push is a frame that Redis has delivered against a credit.
type push struct {
	groupstore.Delivery
	credit groupstore.Credit
}

// receive notes a message from the push channel and returns its source. After an unreadable
// one, the consumer withdraws its credit, as after a lost one.
func (cr *credit) receive(message string) wire.SourceID {
	credit, d, err := groupstore.ParsePush(message)
	if err != nil {
		return ""
	}
	cr.latest.Store(&push{d, credit})
	return d.Frame.Source()
}

// redeemLocked returns the frame that was pushed against the credit that is out. Messages for
// other credits are outdated: their frames came with the withdrawal, or have gone back.
func (cr *credit) redeemLocked() (groupstore.Delivery, bool) {
	p := cr.latest.Swap(nil)
	if p == nil || p.credit != cr.out {
		return groupstore.Delivery{}, false
	}
	cr.out = 0
	return p.Delivery, true
}

// renewLocked makes a demand withdraw the credit that is out, and leave another if wait is set.
func (cr *credit) renewLocked(d *groupstore.Demand, wait bool) {
	d.Withdraw, cr.out = cr.out, 0
	if wait {
		cr.last++
		d.Credit, cr.out, cr.since = cr.last, cr.last, time.Now()
	}
}

// isRecentLocked reports whether a credit is out that was left since the last renewal.
func (cr *credit) isRecentLocked() bool { return cr.out != 0 && time.Since(cr.since) < timing.Renewal }

// revokeLocked gives up the credit that is out. The membership's next updates tell Redis.
func (cr *credit) revokeLocked() {
	if cr.out != 0 {
		cr.revoked, cr.out = cr.out, 0
	}
}

// creditedLocked returns the membership that has a credit out, or nil.
func (c *Consumer) creditedLocked() *membership {
	for _, m := range c.memberships {
		if m.credit.out != 0 {
			return m
		}
	}
	return nil
}
