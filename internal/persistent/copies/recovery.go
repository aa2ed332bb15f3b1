package copies

import "slices"

// After `raft recover --lost`, the record may be older than what the members have done, even before an earlier recovery.
// So each recovery has its own range of orders, terms and eras.
const numbersPerRecovery = 1_000_000_000

// firstNumber returns a number that no lost entry has used.
func (r *Record) firstNumber() uint64 { return r.Recoveries * numbersPerRecovery }

// isUnsure reports whether the record may still lack an era, a ticket or a writer.
func (r *Record) isUnsure() bool { return r.UnsureSince != 0 }

// noticeRecovery withdraws the orders that may have been obeyed long ago, and counts each member as a writer.
func (d *decider) noticeRecovery() {
	if d.Record.Recoveries == d.Facts.Recoveries {
		return
	}

	d.Record.Recoveries = d.Facts.Recoveries
	d.Orders, d.Term = max(d.Orders, d.firstNumber()), max(d.Term+1, d.firstNumber())
	d.UnsureSince = d.Term

	d.Writers = nil
	for i := range d.Members {
		m := &d.Members[i]
		d.Writers = append(d.Writers, m.Node)

		switch m.Order.Action {
		case Keep:
		case Adopt:
			m.Order = d.nextOrder(Adopt) // it keeps a database that is there
		default:
			m.Order = d.nextOrder(Stop)
		}
	}
}

// followDisks takes the highest era that a member has reached, and the tickets of that era.
// Each database of one era holds a prefix of the same history.
func (d *decider) followDisks() {
	for i := range d.Members {
		m := &d.Members[i]
		report, _ := d.report(m)
		hasDatabase := report.Ticket != "" && (report.State == Stopped || report.Primary)
		if !hasDatabase || report.Position.Era < d.Era {
			continue
		}

		if report.Position.Era > d.Era {
			d.Era, d.ViewID, d.Floor = report.Position.Era, 0, 0
		}
		d.UUID, m.Ticket, m.WasComplete = report.UUID, report.Ticket, true
	}
}

// isCertain reports whether a primary component shows that no later era has begun. That would have needed one of two members.
func (d *decider) isCertain(view Report) bool {
	connected := slices.DeleteFunc(slices.Clone(d.Members), func(m Member) bool { return !slices.Contains(view.View, m.Node) })
	return !d.isUnsure() || len(connected) >= 2
}

// waitForAll returns a zero Wait once each member has said what its disk has, or was given up.
func (d *decider) waitForAll() Wait {
	for i := range d.Members {
		m := &d.Members[i]
		if report, _ := d.report(m); report.State != Stopped && m.Order.Action != Place {
			return Wait{ForAll, m.Node}
		}
	}
	return Wait{}
}
