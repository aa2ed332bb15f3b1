package copies

import (
	"fmt"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// renewEvery limits the full copies that a disk which keeps going bad can cause. Each of them pauses the writes.
const renewEvery = 24 * time.Hour

// WantedCheck returns the number of the check that the other members await from the one on a node, or 0.
func (r *Record) WantedCheck(node wire.NodeName) (number uint64) {
	for _, m := range r.Members {
		if m.Node != node {
			number = max(number, m.Awaits)
		}
	}
	return number
}

// isSound reports whether a member is synced, and no damage of its database is known.
func (d *decider) isSound(m *Member) bool {
	report, _ := d.report(m)
	return d.isSynced(m) && report.Damage == ""
}

// soundOthers counts the sound members beside one, and those of them that have passed the check which it awaits.
func (d *decider) soundOthers(m *Member) (sound, passed int) {
	for i := range d.Members {
		other := &d.Members[i]
		if other.Node == m.Node || !d.isSound(other) {
			continue
		}

		sound++
		if m.Awaits != 0 && d.Reports[other.Node].Passed >= m.Awaits {
			passed++
		}
	}
	return sound, passed
}

// requestChecks lets the others check their pages before a member's database is replaced.
func (d *decider) requestChecks() {
	for i := range d.Members {
		m := &d.Members[i]
		switch report, _ := d.report(m); {
		case d.isSound(m):
			m.Awaits = 0
		case m.Awaits == 0 && (report.Damage != "" || report.NeedsCopy || d.lacksRoom(m)):
			d.Orders++
			m.Awaits = d.Orders
		}

		_, passed := d.soundOthers(m)
		m.MayDiscard = m.Ticket == "" && d.Cramped[m.Node] && passed == Count-1 && d.hasDonor(m)
	}
}

// renewOne places a member again on its own node, if its database is damaged, or is in the way of its full copy.
func (d *decider) renewOne() {
	for i := range d.Members {
		m := &d.Members[i]
		report, _ := d.report(m)

		isDamaged := report.Damage != "" && !d.wasJustRenewed(m)
		isInTheWay := report.NeedsCopy && d.Cramped[m.Node]
		if (!isDamaged && !isInTheWay) || slices.Contains(d.Writers, m.Node) || d.isAnotherUnderway(m) {
			continue
		}

		needed := 1
		if d.Cramped[m.Node] {
			needed = Count - 1
		}
		if sound, passed := d.soundOthers(m); passed < sound || passed < needed || !d.hasDonor(m) {
			continue
		}

		*m = Member{Node: m.Node, Order: d.nextOrder(Place), Away: true, MoveTo: m.MoveTo, Awaits: m.Awaits, RenewedAt: d.Now.UTC()}
		return
	}
}

// serveDamagedAlone lets the only synced member take queries if it is damaged, and the others could join only by
// a full copy. It gives none, so a wait for a second member would never end.
func (d *decider) serveDamagedAlone() {
	active := d.Member(d.Active)
	if active == nil || !d.isSynced(active) || d.isSound(active) || d.syncedOthers(d.Active) > 0 {
		return
	}

	var isAwaited bool
	for i := range d.Members {
		m := &d.Members[i]
		switch report, _ := d.report(m); {
		case m == active, !d.Alive[m.Node], d.Stuck[m.Node], report.State == Failed:
		case report.State == Stopped && d.lacksDonor(m):
			isAwaited = true
		default:
			return // it may still join
		}
	}
	d.Solo = d.Solo || isAwaited
}

// wasJustRenewed ignores a time that lies far ahead, which a leader with a wrong clock has noted.
func (d *decider) wasJustRenewed(m *Member) bool {
	return !m.RenewedAt.IsZero() && d.Now.Sub(m.RenewedAt).Abs() < renewEvery
}

// isAnotherUnderway reports whether a member beside one is starting or stopping. A damaged member may be needed as the second meanwhile.
func (d *decider) isAnotherUnderway(m *Member) bool {
	for i := range d.Members {
		other := &d.Members[i]
		report, _ := d.report(other)

		isAtRest := other.Away && (report.State == Stopped || report.State == Failed || d.Stuck[other.Node])
		if other.Node != m.Node && d.Alive[other.Node] && !d.isSynced(other) && !isAtRest {
			return true
		}
	}
	return false
}

// lacksDonor reports whether a stopped member needs a full copy that no other may give yet.
func (d *decider) lacksDonor(m *Member) bool {
	report, _ := d.report(m)
	if (report.NeedsCopy || !d.Trusts(m, report)) && !d.hasDonor(m) {
		return true
	}

	// The two that have voted a member out may be the damaged ones. A single one checks itself while it gives the copy.
	sound, passed := d.soundOthers(m)
	return report.NeedsCopy && sound == Count-1 && passed < sound
}

// hasDonor reports whether a sound member has a database that the server of another can open.
func (d *decider) hasDonor(m *Member) bool {
	return slices.ContainsFunc(d.Members, func(other Member) bool {
		return other.Node != m.Node && d.isSound(&other) && !d.Reports[other.Node].Version.IsNewerThan(d.Reports[m.Node].Version)
	})
}

// neededUpgrade says what keeps a member from getting a copy of the sound ones, or returns "".
func (d *decider) neededUpgrade(m *Member) string {
	for _, other := range d.Members {
		if other.Node != m.Node && d.isSound(&other) && !d.hasDonor(m) {
			return fmt.Sprintf("MariaDB %s cannot open a copy from a newer one: upgrade it to %s on %s",
				d.Reports[m.Node].Version, d.Reports[other.Node].Version, m.Node)
		}
	}
	return ""
}

// describeDamage says what a damaged member waits for.
func (d *decider) describeDamage(id wire.FrameDBID, m *Member) (reason, command string) {
	reason = "its database is damaged (" + d.Reports[m.Node].Damage + "), so check its disk; "

	switch sound, _ := d.soundOthers(m); {
	case sound == 0 && d.Solo && m.Node == d.Active:
		return reason + "it has the only copy, and can give none: create another instance, and copy with framedb object cp", ""
	case sound == 0:
		return reason + "no other member has an intact copy now", ""
	case !d.hasDonor(m):
		return reason + d.neededUpgrade(m), ""
	case d.wasJustRenewed(m) && sound == Count-1:
		return reason + "it has had a new copy within a day", MoveCommand(id, d.IsBucket, m.Node) + " --to " + string(m.Node)
	case d.wasJustRenewed(m):
		return reason + "it gets a new copy a day after its last one", ""
	case d.Cramped[m.Node] && sound < Count-1:
		return reason + "it lacks the room for a new copy beside it", ""
	}
	return reason + "it gets a new copy once the others have checked theirs", ""
}
