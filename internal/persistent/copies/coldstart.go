package copies

import (
	"cmp"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
)

const (
	// primaryTimeout is how long running members get to form a primary component by themselves.
	primaryTimeout = 15 * time.Second
	// lastMemberTimeout is how long a start waits for a member that it does not need. That member then needs a full copy.
	lastMemberTimeout = time.Minute
)

// Wait says why an instance does not start.
type Wait struct {
	Cause Cause
	// Node is the member that the cause concerns.
	Node wire.NodeName
}

// Cause is a reason for a Wait.
type Cause int

const (
	// ForMember passes by itself: the member starts, stops or recovers.
	ForMember Cause = iota + 1
	// ForWriter lasts until the member returns, because only it may have the last writes.
	ForWriter
	// ForSecond lasts until the member returns, because the only other one may have an older disk.
	ForSecond
	// ForLast passes after lastMemberTimeout.
	ForLast
	// ForNewerDisk lasts until a disk with the writes up to Record.Floor returns. Node is then the member that a forced move should give up.
	ForNewerDisk
	// ForAll lasts until the member returns, because Raft has lost the knowledge of the writers.
	ForAll
)

// coldStart works towards a new era. It returns what it waits for.
func (d *decider) coldStart() Wait {
	if busy := d.stopAll(); busy != "" {
		return Wait{ForMember, busy}
	}
	if d.isUnsure() {
		if wait := d.waitForAll(); wait.Cause != 0 {
			return wait
		}
		d.Writers = nil // whoever it was has answered
	}
	if d.UUID == "" {
		return d.startFirst()
	}

	var trusted []*Member
	var absent []*Member // those that may have a trusted database
	for i := range d.Members {
		m := &d.Members[i]
		switch report, _ := d.report(m); {
		case report.State == Stopped && d.Trusts(m, report):
			trusted = append(trusted, m)
		case report.State != Stopped && m.Ticket != "":
			absent = append(absent, m)
		}
	}

	if wait := d.waitForMembers(trusted, absent); wait.Cause != 0 {
		return wait
	}

	newest := trusted[0]
	for _, m := range trusted {
		if d.Reports[m.Node].startsBefore(d.Reports[newest.Node]) {
			newest = m
		}
	}
	switch {
	case d.Reports[newest.Node].Position.Seqno < d.Floor:
		return d.waitForFloor(trusted, newest)
	case d.Resting[newest.Node]:
		return Wait{ForMember, newest.Node}
	}

	d.beginEra(newest, trusted)
	return Wait{ForMember, newest.Node}
}

// startsBefore reports whether a stopped member should begin an era rather than another. A damaged one could give no full copy.
func (r Report) startsBefore(other Report) bool {
	if r.Position.Seqno != other.Position.Seqno {
		return r.Position.Seqno > other.Position.Seqno
	}
	return r.Damage == "" && !r.NeedsCopy && (other.Damage != "" || other.NeedsCopy)
}

// stopAll stops the servers that have found no primary component. It returns a member that has not come to rest, or "".
func (d *decider) stopAll() (busy wire.NodeName) {
	for i := range d.Members {
		m := &d.Members[i]
		report, answers := d.report(m)
		if !d.Alive[m.Node] || report.State == Stopped || report.State == Failed {
			continue
		}

		// A member whose disk hangs may never come to rest. It counts as absent then.
		if !d.Stuck[m.Node] || (m.Order.Action == Bootstrap && !d.hasNeverStarted(m)) {
			busy = m.Node
		}

		isFirstStart := m.Order.Action == Bootstrap && report.State == Starting
		runs := answers && report.State != Recovering
		if runs && !isFirstStart && d.WithoutPrimary >= primaryTimeout {
			m.Order = d.nextOrder(Stop)
		}
	}
	return busy
}

// startFirst begins the history. No member has taken a query, so any of them may do that, unless one has brought data.
// The oldest MariaDB goes first, because the others can open its copy.
func (d *decider) startFirst() Wait {
	var first *Member
	for i := range d.Members {
		m := &d.Members[i]
		report, _ := d.report(m)
		if mayBegin := d.Origin == "" || d.Origin == m.Node; !mayBegin || report.State != Stopped || d.Resting[m.Node] {
			continue
		}

		if first == nil || d.Reports[first.Node].Version.IsNewerThan(report.Version) {
			first = m
		}
	}
	if first == nil {
		return Wait{ForMember, cmp.Or(d.Origin, d.Members[0].Node)}
	}

	d.beginEra(first, nil)
	first.Ticket = d.NewTicket
	return Wait{ForMember, first.Node}
}

// waitForMembers returns a zero Wait if the trusted members suffice. There is at least one of them then.
func (d *decider) waitForMembers(trusted, absent []*Member) Wait {
	for _, writer := range d.Writers {
		if m := d.Member(writer); !slices.Contains(trusted, m) && !d.hasNeverStarted(m) {
			return Wait{ForWriter, writer}
		}
	}

	if len(trusted) < 2 && len(absent) > 0 && !d.needsNoSecond(trusted) {
		return Wait{ForSecond, absent[0].Node}
	}
	if len(trusted) == 0 {
		return Wait{ForNewerDisk, d.Members[0].Node}
	}

	for _, m := range absent {
		if m.WasComplete && !m.Away && !d.Alive[m.Node] && d.WithoutPrimary < lastMemberTimeout {
			return Wait{ForLast, m.Node}
		}
	}
	return Wait{}
}

// hasNeverStarted reports whether the first member of an era ignores its order. It cannot have acknowledged a write
// without a second member, and the floor covers the earlier writes.
func (d *decider) hasNeverStarted(m *Member) bool {
	_, answers := d.report(m)
	return m.Order.Action == Bootstrap && !answers && d.Stuck[m.Node] && !d.Solo
}

// needsNoSecond reports whether a single trusted member should start. A writer that ran until it was told to stop cannot
// have an older disk. Its start withdraws the tickets of the absent members, so it must also lead to queries.
func (d *decider) needsNoSecond(trusted []*Member) bool {
	if len(trusted) == 0 {
		return false
	}
	first := d.Reports[trusted[0].Node]
	if !first.WasRunning || !slices.Contains(d.Writers, trusted[0].Node) {
		return false
	}

	canGetCopy := func(m Member) bool {
		report, _ := d.report(&m)
		return m.Node != trusted[0].Node && report.State == Stopped && !d.Cramped[m.Node] && first.Damage == ""
	}
	return d.Solo || slices.ContainsFunc(d.Members, canGetCopy)
}

// waitForFloor names the member that has set the floor and then ignored its order to start, or else blames the disks.
func (d *decider) waitForFloor(trusted []*Member, newest *Member) Wait {
	if chosen := d.Member(d.Active); chosen != nil && d.hasNeverStarted(chosen) {
		return Wait{ForWriter, chosen.Node}
	}
	return Wait{ForNewerDisk, d.leastUseful(trusted, newest)}
}

// leastUseful returns a member that a forced start can do without.
func (d *decider) leastUseful(trusted []*Member, newest *Member) (node wire.NodeName) {
	for i := range d.Members {
		if m := &d.Members[i]; !slices.Contains(trusted, m) || (node == "" && m != newest) {
			node = m.Node
		}
	}
	return node
}

// beginEra starts one member as the only writer. The members that are not trusted now may be ahead of it,
// so they lose their tickets.
func (d *decider) beginEra(first *Member, trusted []*Member) {
	if d.isUnsure() {
		// A database that is not trusted now may be of any lost era, and have the only copy of its writes.
		d.Era = max(d.Era, d.firstNumber())
		d.ForcedEra, d.UnsureSince = d.Era, 0
	}

	d.Era++
	d.Term++
	d.ViewID = 0
	d.Active, d.Writers = first.Node, []wire.NodeName{first.Node}

	for i := range d.Members {
		m := &d.Members[i]
		if slices.Contains(trusted, m) {
			m.WasComplete, m.Checked = true, d.Reports[m.Node].Position
		} else {
			m.Ticket, m.WasComplete, m.Checked = "", false, Position{}
		}

		m.Away = false
		switch {
		case m == first:
			m.Order = d.nextOrder(Bootstrap)
		case m.Order.Action != Place:
			m.Order = d.nextOrder(Stop)
		}
	}

	d.Floor = first.Checked.Seqno
}
