package member

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"reflect"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/buckets/members"
	"github.com/framedb/framedb/internal/persistent/copies"
	"github.com/framedb/framedb/internal/persistent/galera"
	"github.com/framedb/framedb/raftstore/raftterm"
	"github.com/framedb/framedb/raftstore/state"
)

const (
	// stepEvery is the longest pause between two steps. A change of the record ends the pause early.
	stepEvery = 500 * time.Millisecond
	// failurePause replaces stepEvery after a failure, whose retry may be expensive.
	failurePause = 5 * time.Second
	// storeTimeout bounds one call to Raft. The next step tries again.
	storeTimeout = 3 * time.Second
	// versionEvery is how often a stopped member asks for the version of MariaDB.
	versionEvery = 15 * time.Second
	// successorTimeout is how long a standby that was moved away keeps running for its successor. Nobody watches its room then.
	successorTimeout = 2 * time.Minute
)

// member is the state of one folder's goroutine. It can all be found again after a restart.
type member struct {
	*Runner
	folder galera.Folder
	log    *slog.Logger
	// files is idle unless the instance is a bucket whose members keep its bodies.
	files *members.Keeper
	pages *pageChecker

	// stored and server are what the current step has read.
	stored copies.Stored
	server galera.Server

	// isStopped says that the current step has seen that the server does not run.
	isStopped bool
	// stopped describes the database of a stopped server, once its position has been read.
	stopped *copies.Report
	// refusal is why the latest start has failed.
	refusal string
	// wasRunning is copies.Report.WasRunning.
	wasRunning bool
	running    running
	// standbyAt is when the server was last seen as a closed part of the primary component, or zero.
	standbyAt time.Time
	// version is that of the installed MariaDB at versionAt.
	version   galera.Version
	versionAt time.Time
	// sizedAt is when the database was last measured.
	sizedAt time.Time

	// dispensable has the directory while the server runs beside two other complete members. watchDisk reads it.
	dispensable atomic.Pointer[galera.Dir]
}

func (m *member) run(ctx context.Context) {
	defer m.running.reset()

	for ctx.Err() == nil {
		view := m.Store.View()
		isDone, err := m.step(ctx, view)
		if isDone {
			return
		}

		pause := stepEvery
		if err != nil && ctx.Err() == nil {
			m.log.Warn("the member on this node has a problem", "err", err)
			pause = failurePause
		}

		limit, cancel := context.WithTimeout(ctx, pause)
		_ = view.Changed(limit)
		cancel()
	}
}

// step observes, obeys and reports once. isDone says that the instance is gone.
func (m *member) step(ctx context.Context, view *state.View) (isDone bool, err error) {
	m.stored = copies.Stored{}
	if row, found := view.Persistent(m.folder.ID); found && row.Layout().HasCopies {
		if m.stored, err = copies.Load(view, row); err != nil {
			return false, err
		}
	}
	if m.stored.Record.Identity != m.folder.Identity {
		return m.abandon(ctx, view)
	}

	own := m.stored.Record.Member(m.Node)
	switch {
	case copies.IsEnding(m.stored.Row):
		if err := m.remove(ctx); err != nil || own == nil {
			return false, err
		}
		m.report(ctx, copies.Report{State: copies.Removed})
		return false, nil
	case own == nil:
		return false, m.retire(ctx, view)
	}

	report, err := m.obey(ctx, view, own)
	if described, _ := copies.MemberOn(m.stored.Row, m.Node); report.Primary && report.Synced && described.Complete && m.filesReport().Lacks == "" {
		m.Joined(m.folder.ID)
	}
	if report.Primary && len(report.View) >= copies.Count && copies.Synced(m.stored.Row) == copies.Count {
		m.dispensable.Store(new(m.server.Dir))
	} else if report.State != "" {
		m.dispensable.Store(nil)
	}

	if report.Primary && !report.Open {
		m.standbyAt = time.Now()
	} else {
		m.standbyAt = time.Time{}
	}

	if err != nil {
		report = copies.Report{Order: own.Order.Number, State: copies.Failed, Problem: wire.AsError(err).Message, Open: !m.isStopped}
	}
	if report.State != "" && ctx.Err() == nil {
		m.report(ctx, report)
	}
	return false, err
}

// isCurrent reports whether a view had the latest record. One that has just been replayed, or is cut off, may not.
func (m *member) isCurrent(ctx context.Context, view *state.View) bool {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	if m.Store.CatchUp(ctx) != nil {
		return false
	}

	// After a recovery of Raft, the record is outdated until the leader has revised it.
	if record := &m.stored.Record; record.Identity == m.folder.Identity && record.Recoveries != raftterm.Recoveries(m.Nodes().RaftTerm) {
		return false
	}

	old, hadRecord := view.Copies(m.folder.ID)
	now, hasRecord := m.Store.View().Copies(m.folder.ID)
	return hadRecord == hasRecord && (!hasRecord || string(old.Record) == string(now.Record))
}

// abandon stops the server of an instance that Raft does not know. Its files stay, because Raft may have lost its log.
func (m *member) abandon(ctx context.Context, view *state.View) (isDone bool, err error) {
	seen, err := m.Host.Observe(ctx, m.folder)
	if err != nil || (!seen.IsPlaced() && !seen.Running) {
		return err == nil, err
	}
	if !m.isCurrent(ctx, view) {
		return false, nil
	}

	if err := m.Host.Stop(ctx, m.folder); err != nil {
		return false, err
	}
	m.log.Warn("the instance of a member on this node is gone; its files stay until you delete the directory", "dir", seen.Dir)
	return true, nil
}

// retire stops a member that was moved away, and deletes it once its successor is complete.
func (m *member) retire(ctx context.Context, view *state.View) error {
	seen, err := m.Host.Observe(ctx, m.folder)
	if err != nil || (!seen.IsPlaced() && !seen.Running) {
		return err
	}
	if !seen.Running && !m.areAllComplete() {
		return nil
	}

	notes, err := seen.Dir.Notes()
	if err != nil {
		return err
	}
	if (!seen.Running && !m.stored.Record.MayDelete(notes.Era)) || !m.isCurrent(ctx, view) {
		return nil
	}

	if seen.Running {
		if time.Since(m.standbyAt) < successorTimeout && m.stored.Record.NeedsFormerMember(notes.Era) {
			return nil
		}

		m.stopped = nil
		return m.Host.Stop(ctx, m.folder)
	}
	if hasMore, err := seen.Dir.DeleteSetAside(m.stored.Record.MayDelete); err != nil || hasMore {
		return err
	}

	m.log.Info("deleting a member that was moved to another node", "dir", seen.Dir)
	if m.stored.Row.Layout().Kind == wire.FilesOnMembers {
		if err := m.files.Retire(ctx, m.stored.Row); err != nil {
			return err
		}
	}
	return m.Host.Remove(ctx, m.folder)
}

func (m *member) areAllComplete() bool { return m.stored.Row.Status.CompleteCopies == copies.Count }

// obey carries out the member's order, and returns its report. That is zero if there is nothing new to say.
func (m *member) obey(ctx context.Context, view *state.View, own *copies.Member) (report copies.Report, err error) {
	m.server, err = m.Host.Observe(ctx, m.folder)
	m.isStopped = err == nil && !m.server.Running
	if err != nil {
		return report, err
	}
	notes, err := m.server.Dir.Notes()
	isPlacing := own.Order.Action == copies.Place || own.Order.Action == copies.Adopt
	if err != nil && !isPlacing {
		return report, err
	}

	if !m.server.IsPlaced() && !isPlacing {
		m.stopped = nil
		if err := m.Host.Stop(ctx, m.folder); err != nil {
			return report, err
		}
		return report, fmt.Errorf("its directory %s is missing: mount its disk, or make a new copy", m.server.Dir)
	}

	// The view may be older than the notes. If it is current, the voters have got older data directories.
	if notes.Order > m.stored.Record.Orders && !isPlacing {
		if !m.isCurrent(ctx, view) {
			return report, nil
		}
		return copies.Report{
			Order: own.Order.Number, State: copies.Failed, Position: copies.Position{Era: notes.Era}, Open: !m.isStopped,
			Problem: "it is ahead of what Raft knows, as if the agents had got older data directories: back up the instance before you replace any member",
		}, nil
	}

	isNew := notes.Order != own.Order.Number && own.Order.Action != copies.Keep
	mustStop := m.server.Running && own.Order.Action == copies.Stop
	switch {
	case isNew || mustStop:
		if !m.isCurrent(ctx, view) {
			return report, nil
		}
		return m.carryOut(ctx, own, notes)
	case m.server.Running:
		m.stopped = nil
		report = m.attendRunning(ctx, view, own, notes)
	default:
		if err := m.makeRoom(ctx, view, own); err != nil {
			return report, err
		}
		if report, err = m.describeStopped(ctx, own); err != nil {
			return report, err
		}
	}

	report.Order = own.Order.Number
	return report, nil
}

// makeRoom deletes the former databases of a stopped member, if its full copy does not fit beside them.
func (m *member) makeRoom(ctx context.Context, view *state.View, own *copies.Member) error {
	if !own.MayDiscard || m.stored.Row.Status.CompleteCopies < copies.Count-1 || !m.isCurrent(ctx, view) {
		return nil
	}

	if m.stopped != nil && m.stopped.Ticket != "" {
		m.stopped = nil
	}
	if err := m.server.Dir.SetAside(); err != nil {
		return err
	}
	_, err := m.server.Dir.DeleteSetAside(m.stored.Record.MayDelete)
	return err
}

// describeStopped reads the position of a stopped server, once.
func (m *member) describeStopped(ctx context.Context, own *copies.Member) (copies.Report, error) {
	m.running.reset()
	if m.stopped == nil {
		if m.stored.Reports[m.Node].State != copies.Failed { // that stays until a retry succeeds
			m.report(ctx, copies.Report{Order: own.Order.Number, State: copies.Recovering})
		}

		if err := m.server.Dir.DeleteIncoming(); err != nil {
			m.log.Warn("an interrupted full copy cannot be deleted", "err", err)
		}

		// After a failure, the next attempt may read another disk.
		report, err := m.readDatabase(ctx)
		report.WasRunning, m.wasRunning = m.wasRunning, false
		if err != nil {
			return report, err
		}
		m.stopped = &report
	}

	// An upgrade of the package may be what the member waits for.
	if time.Since(m.versionAt) >= versionEvery {
		m.version, m.versionAt = m.Host.Version(ctx), time.Now()
	}

	report := *m.stopped
	report.Version = m.version
	report.Problem = m.refusal
	if m.server.Reason != "" {
		report.Problem = m.server.Reason
	}
	return report, nil
}

func (m *member) readDatabase(ctx context.Context) (copies.Report, error) {
	report := copies.Report{State: copies.Stopped}
	ticket, err := m.server.Dir.Ticket()
	if err != nil || ticket.Era == 0 { // it has no database, or one that has yet to run with Galera
		return report, err
	}

	if err := m.handleEmptyAriaLog(ctx); err != nil {
		return report, err
	}

	// The parameters may be the reason why the server has ended.
	spec := m.stored.Row.StorageSpec
	spec.Parameters = wire.StorageParameters{}
	position, err := m.Host.Recover(ctx, m.folder, spec)

	report.Ticket, report.UUID, report.NeedsCopy = ticket.Ticket, position.UUID, m.server.Dir.NeedsCopy()
	report.Position = copies.Position{Era: ticket.Era, Seqno: position.Seqno}
	return report, err
}

// report stores a report, unless Raft has it. Without a leader, the next step tries again.
func (m *member) report(ctx context.Context, report copies.Report) {
	report.Term, report.Files = m.stored.Record.Term, m.filesReport()
	if m.server.IsPlaced() {
		m.pages.complete(&report, m.server.Dir, m.stored.Record.WantedCheck(m.Node))
		report.Size = m.size(report.State)
		report.Address, report.GaleraAddress = m.address(m.server.Ports.SQL), m.address(m.server.Ports.Group)
	}

	slices.Sort(report.View)
	if reflect.DeepEqual(report, m.stored.Reports[m.Node]) {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	if _, err := m.Store.Propose(ctx, "", m.stored.ReportOf(m.Node, report)); err != nil {
		m.log.Debug("the member's report was not stored", "err", err)
	}
}

func (m *member) address(port int) string { return net.JoinHostPort(m.server.Host, strconv.Itoa(port)) }
