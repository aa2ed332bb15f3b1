package membership

import (
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups/timing"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

// credit is a membership's permission for Redis to push one frame. One is out only while Take waits.
type credit struct {
	latest atomic.Pointer[push] // from the listener

	// Guarded by Membership.mu:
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

// redeem returns the frame that was pushed against the credit that is out. Messages for
// other credits are outdated: their frames came with the withdrawal, or have gone back.
func (cr *credit) redeem() (groupstore.Delivery, bool) {
	p := cr.latest.Swap(nil)
	if p == nil || p.credit != cr.out {
		return groupstore.Delivery{}, false
	}
	cr.out = 0
	return p.Delivery, true
}

// renew makes a demand withdraw the credit that is out, and leave another if wait is set.
func (cr *credit) renew(d *groupstore.Demand, wait bool, now time.Time) {
	d.Withdraw, cr.out = cr.out, 0
	if wait {
		cr.last++
		d.Credit, cr.out, cr.since = cr.last, cr.last, now
	}
}

func (cr *credit) isOut() bool { return cr.out != 0 }

// isOld reports whether a credit is out that was left before the last renewal.
func (cr *credit) isOld(now time.Time) bool { return cr.isOut() && now.Sub(cr.since) >= timing.Renewal }

// revoke gives up the credit that is out. The membership's next updates tell Redis.
func (cr *credit) revoke() {
	if cr.out != 0 {
		cr.revoked, cr.out = cr.out, 0
	}
}
