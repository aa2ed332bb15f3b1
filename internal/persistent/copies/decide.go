package copies

import (
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// Facts is all that a decision knows beside the record.
type Facts struct {
	Reports map[wire.NodeName]Report
	// IsBucket chooses the command in advice.
	IsBucket bool
	// HasFiles says that the members keep the bodies of a bucket, which no ticket covers.
	HasFiles bool
	// Alive has the nodes whose agents run. The reports of the others are outdated.
	Alive map[wire.NodeName]bool
	// Draining has the nodes that should not have the active member.
	Draining map[wire.NodeName]bool
	// Lost has the nodes that were removed, or have been dead for long.
	Lost map[wire.NodeName]bool
	// Resting has the members whose last start is too recent for another.
	Resting map[wire.NodeName]bool
	// Stuck has the members that have been neither stopped nor in the primary component for a minute, although their agents run.
	Stuck map[wire.NodeName]bool
	// Overlooked has the members that have been stopped for a minute, although the latest view lists them.
	Overlooked map[wire.NodeName]bool
	// Cramped has the nodes whose disks lack the room for a full copy.
	Cramped map[wire.NodeName]bool
	// Free lists the nodes that could take a member, the best one first.
	Free []wire.NodeName
	// WithoutPrimary is how long no primary component has been seen.
	WithoutPrimary time.Duration
	// Now is the leader's time.
	Now time.Time
	// NewTicket is a random text, in case that a ticket is given.
	NewTicket string
	// Recoveries counts the recoveries of Raft so far.
	Recoveries uint64
}

// Decision is the result of Decide.
type Decision struct {
	Record Record
	// HasPrimary says that a member of this era is in Galera's primary component.
	HasPrimary bool
	// Wait says why no member runs, and what would change that. It is empty if there is a primary.
	Wait Wait
}

// Decide returns the next record. It is pure, and changes neither of its arguments.
func Decide(old Record, facts Facts) Decision {
	d := decider{Record: old.clone(), Facts: facts}

	d.noticeRecovery()
	if d.isUnsure() {
		d.followDisks()
	}

	d.dropOutdatedView()
	view, hasPrimary := d.newestView()
	if !hasPrimary || !d.isCertain(view) {
		wait := d.coldStart()
		return Decision{Record: d.Record, Wait: wait}
	}

	d.notePrimary(view)
	d.chooseActive(view)
	d.replaceOne()
	d.requestChecks()
	d.restartOneOutdated()
	d.restartStuck()
	d.joinOne()
	d.renewOne()
	d.serveDamagedAlone()
	return Decision{Record: d.Record, HasPrimary: true}
}

type decider struct {
	Record
	Facts
}

// report returns what a member says now. It is false if its agent is silent, or has yet to obey its order.
func (d *decider) report(m *Member) (Report, bool) {
	report, found := d.Reports[m.Node]
	if !found || !d.Alive[m.Node] || report.Order != m.Order.Number || report.Term < d.UnsureSince {
		return Report{}, false
	}
	return report, true
}

func (d *decider) isPrimary(m *Member) bool {
	report, _ := d.report(m)
	return report.State == Running && report.Primary && report.Position.Era == d.Era
}

// isSynced reports whether a member runs, and has all writes.
func (d *decider) isSynced(m *Member) bool {
	report, _ := d.report(m)
	return d.isPrimary(m) && report.Synced && !m.Away && d.Trusts(m, report)
}

// syncedOthers counts the synced members, apart from the one on a node.
func (d *decider) syncedOthers(node wire.NodeName) (n int) {
	for i := range d.Members {
		if m := &d.Members[i]; m.Node != node && d.isSynced(m) {
			n++
		}
	}
	return n
}

// isComplete reports whether a member is sound, and has all files of its bucket too.
func (d *decider) isComplete(m *Member) bool {
	return d.isSound(m) && d.lacksNothing(m)
}

// lacksNothing reports whether a member has what Galera does not copy.
func (d *decider) lacksNothing(m *Member) bool {
	report, _ := d.report(m)
	return report.Files.Lacks == "" && report.Uncopied == ""
}

// othersFor counts the other members that could stand in for one that moves. A move to the same node keeps its files.
func (d *decider) othersFor(m *Member, target wire.NodeName) (n int) {
	var damaged int
	for i := range d.Members {
		other := &d.Members[i]
		switch {
		case other.Node == m.Node, target != m.Node && !d.lacksNothing(other):
		case d.isSound(other):
			n++
		case d.isSynced(other):
			damaged++
		}
	}

	// The damaged one may wait a day for its own copy. Beside an intact donor, only its vote is needed.
	report, _ := d.report(m)
	if isGone := !d.Alive[m.Node] || report.State == Failed; isGone && n > 0 {
		n += damaged
	}
	return n
}

// hasNothingToLose reports whether a member needs no two others for its move. Without a ticket its database is
// worthless, but it may be the only one that has some files.
func (d *decider) hasNothingToLose(m *Member, target wire.NodeName) bool {
	mayLoseFiles := d.HasFiles && d.UUID != "" && target != m.Node && d.othersFor(m, target) == 0
	return m.Ticket == "" && !mayLoseFiles
}

// newestView returns the latest report from the primary component. An older one may be from a node that has just died.
func (d *decider) newestView() (newest Report, found bool) {
	for i := range d.Members {
		m := &d.Members[i]
		if report, _ := d.report(m); d.isPrimary(m) && report.ViewID >= d.ViewID && (!found || report.ViewID > newest.ViewID) {
			newest, found = report, true
		}
	}
	return newest, found
}

// dropOutdatedView gives up a view that lists a stopped member. It comes from an agent that lives, but no longer reports.
func (d *decider) dropOutdatedView() {
	view, _ := d.newestView()
	if slices.ContainsFunc(view.View, func(node wire.NodeName) bool { return d.Overlooked[node] }) {
		d.ViewID = view.ViewID + 1
	}
}

// notePrimary records what the running members have achieved.
func (d *decider) notePrimary(view Report) {
	if d.UUID == "" {
		d.UUID = view.UUID
	}
	d.ViewID = view.ViewID

	for i := range d.Members {
		m := &d.Members[i]
		m.Away = !slices.Contains(view.View, m.Node)
		if d.isSynced(m) && (m.Order.Action == Bootstrap || m.Order.Action == Join) {
			m.Order.Action, m.WasComplete = Keep, true
		}
	}
	if d.syncedOthers("") >= 2 {
		d.Solo = false
	}

	if active := d.Member(d.Active); active != nil && d.isPrimary(active) {
		if report, _ := d.report(active); report.TakenOver == d.Term {
			isDone := func(writer wire.NodeName) bool {
				return writer != d.Active && !slices.Contains(report.Unfenced, writer)
			}
			d.Writers, d.UnsureSince = slices.DeleteFunc(d.Writers, isDone), 0
			d.Floor = max(d.Floor, report.Position.Seqno)
		}
	}
}

// chooseActive replaces an active member that is gone, or that is less fit for its role than another.
func (d *decider) chooseActive(view Report) {
	worst := gone
	if active := d.Member(d.Active); active != nil && slices.Contains(view.View, active.Node) {
		// A silent member may still take queries. A stopped one shows that the view is outdated, so wait for a newer view.
		if report, _ := d.report(active); report.State != Running {
			return
		}
		worst = d.unfitness(active)
	}

	var next *Member
	for i := range d.Members {
		if m := &d.Members[i]; m.Node != d.Active && d.isSynced(m) && d.unfitness(m) < worst {
			next, worst = m, d.unfitness(m)
		}
	}
	if next == nil {
		return
	}

	d.Active = next.Node
	d.Term++
	if !slices.Contains(d.Writers, next.Node) {
		d.Writers = append(d.Writers, next.Node)
	}
}

// unfitness ranks the members for the active role.
type unfitness int

const (
	fit unfitness = iota
	draining
	aboutToStop
	damaged
	gone
)

func (d *decider) unfitness(m *Member) unfitness {
	switch report, _ := d.report(m); {
	case report.Damage != "":
		return damaged
	case m.MoveTo != "" || report.Outdated:
		return aboutToStop
	case d.Draining[m.Node]:
		return draining
	}
	return fit
}

// replaceOne places a member again, if a move asks for that, or its node is lost or lacks the room for its copy.
func (d *decider) replaceOne() {
	for i := range d.Members {
		m := &d.Members[i]
		target := m.MoveTo
		if free := d.freeFor(m); target == "" && (d.Lost[m.Node] || d.lacksRoom(m)) && len(free) > 0 {
			target = free[0]
		}

		isDispensable := d.hasNothingToLose(m, target) || d.othersFor(m, target) >= 2
		if target != "" && isDispensable && !slices.Contains(d.Writers, m.Node) {
			*m = Member{Node: target, Order: d.nextOrder(Place), Away: true}
			return
		}
	}
}

// lacksRoom reports whether a member needs a full copy that does not fit on its disk.
func (d *decider) lacksRoom(m *Member) bool {
	report, _ := d.report(m)
	return (m.Ticket == "" || report.NeedsCopy) && d.Cramped[m.Node]
}

// freeFor returns the nodes that could replace a member. Another member's pending move has its target first.
func (d *decider) freeFor(m *Member) []wire.NodeName {
	return slices.DeleteFunc(slices.Clone(d.Free), func(node wire.NodeName) bool {
		return slices.ContainsFunc(d.Members, func(other Member) bool { return other.MoveTo == node && other.Node != m.Node })
	})
}

// restartStuck stops the servers that do not find back to the others. Galera leaves one running after it has failed to apply a write.
// A member that is getting a full copy is in the view.
func (d *decider) restartStuck() {
	for i := range d.Members {
		m := &d.Members[i]
		report, _ := d.report(m)
		if runs := report.State == Running || report.State == Starting; runs && m.Away && d.Stuck[m.Node] {
			m.Order = d.nextOrder(Stop)
		}
	}
}

// restartOneOutdated stops a member for new parameters. If it then cannot start, the other two keep theirs.
func (d *decider) restartOneOutdated() {
	if d.syncedOthers("") < Count {
		return
	}

	for i := range d.Members {
		m := &d.Members[i]
		if report, _ := d.report(m); report.Outdated && !slices.Contains(d.Writers, m.Node) {
			m.Order = d.nextOrder(Stop)
			return
		}
	}
}

// joinOne starts a stopped member, unless another is still joining.
func (d *decider) joinOne() {
	if d.syncedOthers("") == 0 {
		return
	}

	var next *Member
	for i := range d.Members {
		m := &d.Members[i]
		report, answers := d.report(m)
		switch isPending := d.Alive[m.Node] && !answers && !d.Stuck[m.Node]; {
		case m.Order.Action == Join && (isPending || d.isJoining(m)):
			return
		case slices.Contains(d.Writers, m.Node):
			// A full copy would replace the only disk that has its last writes.
		case !m.Away:
			// A stopped member in the view shows that the view is outdated. There may be no running member to join.
		case report.State == Stopped && !d.Resting[m.Node] && !d.lacksRoom(m) && !d.lacksDonor(m) && next == nil:
			next = m
		}
	}
	if next == nil {
		return
	}

	next.Order = d.nextOrder(Join)
	if next.Ticket == "" {
		next.Ticket = d.NewTicket
	}
}

// isJoining reports whether a member is on its way. A start may take long only while another member gives a full copy.
func (d *decider) isJoining(m *Member) bool {
	report, _ := d.report(m)
	isDonor := func(other Member) bool { return d.isPrimary(&other) && !d.Reports[other.Node].Synced }
	return report.Primary || (report.State == Starting && (!d.Stuck[m.Node] || slices.ContainsFunc(d.Members, isDonor)))
}
