package member

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/copies"
	"github.com/framedb/framedb/internal/persistent/galera"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/raftstore/state"
)

const (
	// queryTimeout bounds the queries of one step.
	queryTimeout = 10 * time.Second
	// silenceTimeout is how long the last report stands for a server that does not answer.
	silenceTimeout = 30 * time.Second
	// floorEvery is how often the active member reports a synced position, while the data changes.
	// So a cold start cannot tell the current disk from one that was restored to a state within that time.
	floorEvery = time.Minute
)

// running is what a member's goroutine knows about one run of its server.
type running struct {
	admin *galera.Admin
	// silentSince is the first of the latest failures to ask the server, or zero.
	silentSince time.Time
	// passwords are those that were last set.
	passwords sqlstore.Passwords
	// takenOver and unfenced are those of copies.Report.
	takenOver uint64
	unfenced  []wire.NodeName
	// fencedIn is the term in which the server has closed the others since it was last opened, or 0.
	fencedIn uint64
	// uncopied is copies.Report.Uncopied. It is read once.
	uncopied *string

	// floor is a synced position. It was taken at floorAt, in the view floorView.
	floor     int64
	floorAt   time.Time
	floorView int64
}

func (r *running) reset() {
	if r.admin != nil {
		r.admin.Close()
	}
	*r = running{}
}

// attendRunning opens or closes a running server as the record says, and describes it.
func (m *member) attendRunning(ctx context.Context, view *state.View, own *copies.Member, notes galera.Notes) copies.Report {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()

	status, err := m.ask(ctx, notes)
	if err != nil {
		return m.describeSilent(own, notes)
	}
	m.running.silentSince = time.Time{}

	report := copies.Report{
		State: copies.Running, UUID: status.Committed.UUID, Position: copies.Position{Era: notes.Era}, Open: status.Open,
		Primary: status.Primary, Synced: status.Synced, View: status.View, ViewID: status.ViewID, Version: status.Version,
		Outdated: notes.Parameters != string(m.stored.Row.Parameters.TiDB),
	}
	report.TakenOver, report.Unfenced = m.running.takenOver, m.running.unfenced

	// Closing comes first, and depends on nothing else.
	err = m.openOrClose(ctx, view, &report)
	if err == nil {
		err = m.maintain(ctx, own, &report)
	}
	if err == nil && (report.Open || m.stored.Record.MayTakeOverAlone(m.Node, report)) {
		err = m.syncAsWriter(ctx, status, report.Open)
	}
	if err != nil {
		m.log.Warn("a query to the member on this node has failed", "err", err)
	}

	if m.running.uncopied == nil && report.Synced {
		if table, err := m.running.admin.UncopiedTable(ctx); err == nil { // otherwise the next step asks again
			m.running.uncopied = &table
		}
	}
	if m.running.uncopied != nil {
		report.Uncopied = *m.running.uncopied
	}

	ticket, _ := m.server.Dir.Ticket() // without one, the member does not count as complete
	report.Ticket, report.Position.Seqno = ticket.Ticket, m.running.floor
	report.TakenOver, report.Unfenced = m.running.takenOver, m.running.unfenced
	return report
}

// describeSilent describes a server that runs and does not answer. The report is zero while the last one stands.
func (m *member) describeSilent(own *copies.Member, notes galera.Notes) copies.Report {
	if last := m.stored.Reports[m.Node]; last.State != copies.Running || last.Order != own.Order.Number {
		return copies.Report{State: copies.Starting}
	}

	if m.running.silentSince.IsZero() {
		m.running.silentSince = time.Now()
	}
	if time.Since(m.running.silentSince) < silenceTimeout {
		return copies.Report{}
	}

	// It may still take queries.
	return copies.Report{State: copies.Running, Position: copies.Position{Era: notes.Era}, Open: true}
}

// ask returns the status of the member's own server.
func (m *member) ask(ctx context.Context, notes galera.Notes) (status galera.Status, err error) {
	if m.running.admin == nil {
		if m.running.admin, err = galera.NewAdmin(m.address(m.server.Ports.SQL), notes.Password); err != nil {
			return status, err
		}
	}

	status, err = m.running.admin.Status(ctx)
	if want := galera.ClusterName(m.folder.Identity, notes.Era); err == nil && status.ClusterName != want {
		return status, fmt.Errorf("the server belongs to %q, and not to %q", status.ClusterName, want)
	}
	return status, err
}

func (m *member) openOrClose(ctx context.Context, view *state.View, report *copies.Report) error {
	mayServe := m.stored.Record.MayServe(m.Node, *report, m.stored.Reports)
	switch {
	case report.Open && !mayServe:
		m.log.Info("the member on this node rejects queries")
		if err := m.running.admin.Reject(ctx); err != nil {
			return err
		}
		report.Open = false

	case !report.Open && mayServe && report.Synced:
		return m.open(ctx, view, report)
	}
	return nil
}

func (m *member) open(ctx context.Context, view *state.View, report *copies.Report) error {
	fence := m.stored.Record.Fence(m.Node)
	closings, err := m.running.admin.Arm(ctx, fence)

	// Another member may have become active while this one was cut off.
	if err != nil || !m.isCurrent(ctx, view) {
		return err
	}

	m.log.Info("the member on this node takes queries")
	m.running.fencedIn = 0
	report.Open = true // also if the answer is lost
	return m.running.admin.Open(ctx, fence, closings)
}

// maintain gives a synced member its ticket and its passwords, and deletes the databases that it has set aside.
func (m *member) maintain(ctx context.Context, own *copies.Member, report *copies.Report) error {
	record, dir := &m.stored.Record, m.server.Dir
	if !report.Primary || !report.Synced || report.Position.Era != record.Era {
		return nil
	}

	// A damaged ticket is replaced too.
	wanted := galera.Ticket{Ticket: own.Ticket, Era: record.Era}
	if ticket, _ := dir.Ticket(); ticket != wanted && own.Ticket != "" {
		if err := m.running.admin.Sync(ctx); err != nil {
			return err
		}
		if err := dir.WriteTicket(wanted); err != nil {
			return err
		}
	}

	if passwords := m.passwords(); passwords != m.running.passwords {
		if err := m.running.admin.SetPasswords(ctx, passwords); err != nil {
			return err
		}
		m.running.passwords = passwords
	}

	if !m.areAllComplete() {
		return nil
	}
	_, err := dir.DeleteSetAside(record.MayDelete)
	return err
}

// syncAsWriter takes over the commits of the previous writers, and from time to time notes a synced position.
func (m *member) syncAsWriter(ctx context.Context, status galera.Status, isOpen bool) error {
	r, record := &m.running, &m.stored.Record
	mustFence := isOpen && r.fencedIn != record.Term

	var unfenced []wire.NodeName
	if !isOpen && r.fencedIn != record.Term {
		unfenced = record.OpenWriters(m.Node, m.stored.Reports)
	}

	mustTakeOver := mustFence || r.takenOver != record.Term || !slices.Equal(unfenced, r.unfenced)
	isFloorDue := status.Committed.Seqno != r.floor && (status.ViewID != r.floorView || time.Since(r.floorAt) >= floorEvery)
	if !mustTakeOver && !isFloorDue {
		return nil
	}

	if mustFence {
		if err := r.admin.CloseOthers(ctx, record.Fence(m.Node)); err != nil {
			return err
		}
	}
	if err := r.admin.Sync(ctx); err != nil {
		return err
	}

	if mustFence {
		r.fencedIn = record.Term
	}
	r.takenOver, r.unfenced = record.Term, unfenced
	r.floor, r.floorAt, r.floorView = status.Committed.Seqno, time.Now(), status.ViewID
	return nil
}
