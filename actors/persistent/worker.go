package persistent

import (
	"context"
	"errors"
	"fmt"
	"net"
	"reflect"
	"strconv"
	"time"

	"github.com/framedb/framedb/actors/round"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/internal/persistent/buckets"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/persistent/startfault"
	"github.com/framedb/framedb/raftstore/state"
)

const (
	// storeTimeout bounds storing a report; without a leader the next round
	// tries again.
	storeTimeout = 10 * time.Second
	// queryTimeout limits one probe of a database.
	queryTimeout = 5 * time.Second
)

// worker runs rounds. It keeps nothing from one to the next.
type worker struct {
	cfg Config
	ctx context.Context // the actor's context, under which backups run
	now func() time.Time
	// driver is Config.Driver, or its part for the folder of a bucket. Each round sets it.
	driver deploy.StorageDriver
}

// round observes, plans and acts once. The caller must hold the instance's round.Turn.
func (w *worker) round(ctx context.Context) round.Outcome {
	if w.isIdle() {
		return round.Outcome{Ready: true, Idle: true}
	}

	held, release, err := w.cfg.Lease.Hold(ctx)
	if err != nil {
		return round.Outcome{Err: err, Untold: err}
	}
	defer release()
	// The final report uses ctx, so that it is stored even after this timeout.
	limited, cancel := context.WithTimeout(held, w.cfg.Timing.Round)
	defer cancel()
	row, secret, ok := w.owned(w.cfg.Store.View())
	if !ok {
		return round.Outcome{Gone: true}
	}
	in := Input{Row: *row, Changing: secret.Changing, Bound: w.cfg.Driver.StorageNodeBound(), Past: w.cfg.Record.past}
	if in.Folder, err = w.locate(limited, row); err != nil {
		return round.Outcome{Err: err, Untold: err}
	}
	if row.Status.Phase != wire.PhaseRemoving && in.Folder.taken == "" {
		in.Seen = w.observe(limited, row, secret)
	}
	in.Now = w.now()
	w.requestBackup(&in)
	plan := MakePlan(in)
	if row.Status.Phase == wire.PhaseReady && plan.Report.Phase != wire.PhaseReady && len(plan.Actions) > 0 {
		// Report before acting, because a server may take long to start.
		if w.store(limited, &in, &plan) == nil {
			in.Row.Status = plan.Report
		}
	}
	res := round.Outcome{Acted: len(plan.Actions) > 0}
	if purged := w.act(limited, &in, secret, &plan); purged {
		return round.Outcome{Gone: true}
	}
	if err := context.Cause(held); err != nil {
		return round.Outcome{Err: err, Untold: err} // the observation may be incomplete
	}
	res.Ready = plan.Report.Phase == wire.PhaseReady
	if res.Untold = w.store(ctx, &in, &plan); res.Untold == nil {
		w.cfg.Record.backupReported(in.Backup.Ended)
	}
	if needsNoPause(&in, w.cfg.Record.past, func() bool { return w.isEmbedded(limited) }) {
		w.cfg.Record.Poke()
	}
	res.Err = errors.Join(in.Seen.Err, res.Untold)
	return res
}

// needsNoPause reports whether a round has prepared a new database, or has created one without a server that must
// start. A directory's first job waits for the next round.
func needsNoPause(in *Input, after Past, isEmbedded func() bool) bool {
	if in.Row.Status.ObservedGeneration != 0 {
		return false
	}
	return after.Prepared > in.Past.Prepared || (after.Applied > in.Past.Applied && in.Row.Layout().IsBucket() && isEmbedded())
}

func (w *worker) isEmbedded(ctx context.Context) bool {
	seen, err := w.driver.ObserveStorage(ctx, w.cfg.ID)
	return err == nil && seen.File != ""
}

// owned returns the row and its secret if this node owns the instance in this epoch.
func (w *worker) owned(view *state.View) (*wire.PersistentInstance, state.Secret, bool) {
	row, ok := view.Persistent(w.cfg.ID)
	if !ok || row.Status.Owner != w.cfg.Node || row.Status.OwnerEpoch != w.cfg.Epoch {
		return nil, state.Secret{}, false
	}
	secret := state.Secret{ID: w.cfg.ID}
	if s, ok := view.Secret(w.cfg.ID); ok {
		secret = *s
	}
	return row, secret, true
}

// mayAct returns an error if this node may no longer change the instance. It runs before
// each step. The order of the checks matters; see mayAct in actors/memory.
func (w *worker) mayAct(ctx context.Context) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if !w.cfg.Lease.Stands() {
		return wire.Errorf(wire.CodeUnavailable, "cannot confirm that this node still owns the persistent instance")
	}
	if _, _, ok := w.owned(w.cfg.Store.View()); !ok {
		return wire.Errorf(wire.CodeConflict, "this node does not own the persistent instance in epoch %d any more", w.cfg.Epoch)
	}
	return nil
}

func (w *worker) observe(ctx context.Context, row *wire.PersistentInstance, secret state.Secret) Observation {
	var o Observation
	if row.External != nil {
		o.Storage, o.Err = w.observeExternal(ctx, row)
	} else {
		o.Storage, o.Err = w.driver.ObserveStorage(ctx, w.cfg.ID)
	}
	if o.Err != nil || !o.Running {
		return o
	}
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	var engine wire.Engine
	var version string
	if engine, version, o.AskErr = w.cfg.Database.Ask(ctx, w.login(row, secret, &o.Storage)); o.AskErr == nil {
		o.Engine, o.Version = engine, version
	}
	if w.isBucket(row) && o.Reason == "" {
		err := w.cfg.Buckets.ProbeBucket(ctx, row)
		if err == nil && o.AskErr == nil {
			err = w.cfg.Buckets.ProbeDatabase(ctx, row, w.login(row, secret, &o.Storage))
		}
		if err != nil {
			o.Reason = wire.AsError(err).Message
		}
	}
	return o
}

// login returns the login with the desired password.
func (w *worker) login(row *wire.PersistentInstance, secret state.Secret, seen *deploy.Storage) sqlstore.Server {
	if seen.File != "" {
		return w.cfg.Buckets.Embedded(seen.File).Server()
	}

	at := sqlstore.Server{
		Address: net.JoinHostPort(seen.Host, strconv.Itoa(seen.Port)),
		User:    wire.DefaultStorageUser, Database: wire.DefaultDatabase, Password: secret.Password,
	}
	if at.Password == "" {
		at.Password = w.cfg.Password
	}
	if seen.Node == w.cfg.Node {
		at.Socket = seen.Socket
	}
	if e := row.External; e != nil {
		at.User, at.Database, at.TLS, at.CA = e.User, e.Database, e.TLS, e.CA
	}
	return at
}

// act runs the plan's steps in order while this node may act.
func (w *worker) act(ctx context.Context, in *Input, secret state.Secret, plan *Plan) (purged bool) {
	for _, a := range plan.Actions {
		if err := w.mayStep(ctx, in); err != nil {
			w.cfg.Logger.Warn("aborting a reconciliation round", "framedb_id", w.cfg.ID, "before", a.String(), "err", err)
			return false
		}
		w.cfg.Logger.Info("reconcile", "framedb_id", w.cfg.ID, "do", a.String())
		err := w.do(ctx, in, secret, a, &plan.Report)
		if err != nil && ctx.Err() == nil {
			w.cfg.Logger.Warn("could not "+a.String(), "framedb_id", w.cfg.ID, "err", err)
			plan.recordFailure(*in, a, err)
		}
		if _, purge := a.(Purge); purge {
			w.cfg.Record.NoteRemoval(err == nil || buckets.IsUnfinished(err))
			return err == nil
		}
	}
	return false
}

// recordFailure records a failed step in the report. A failed start gets the advice that the next round would give,
// because `bucket repair` acts only on that advice.
func (p *Plan) recordFailure(in Input, step Action, err error) {
	p.Report.Reason, p.advisesRepair = wire.AsError(err).Message, false

	switch step.(type) {
	case Apply, Prepare:
		in.Past.failed(err)
		next := planner{Input: in}
		p.Report.Reason = next.withRebuildHint(p.Report.Reason)
		p.advisesRepair = next.advisesRepair
	}
	p.Report.Phase = phase(p.Report.Phase, false)
}

func (w *worker) do(ctx context.Context, in *Input, secret state.Secret, a Action, report *wire.StorageStatus) error {
	past := &w.cfg.Record.past
	switch a.(type) {
	case Apply:
		return w.apply(ctx, in, secret)
	case Prepare:
		err := w.prepare(ctx, in, w.login(&in.Row, secret, &in.Seen.Storage))
		err = w.withOwnerCure(in, err)
		past.failed(err)
		if err == nil {
			past.Prepared = in.Row.Generation
		}
		return err
	case SetAside:
		return w.setAside(ctx, in, report)
	case Stop:
		return w.stop(ctx)
	case BackUp:
		w.backUp(*in.Row.Backup)
		return nil
	case Purge:
		return w.purge(ctx, in, secret, report)
	}
	return fmt.Errorf("unknown action %T", a)
}

func (w *worker) apply(ctx context.Context, in *Input, secret state.Secret) error {
	past := &w.cfg.Record.past
	*past = past.withAttempt(in.Now, in.Row.Generation)
	err := w.driver.ApplyStorage(ctx, w.cfg.ID, in.Row.StorageSpec, deploy.StoragePassword{
		Password: secret.Password, Former: secret.Former, Changing: secret.Changing,
	})
	err = w.withOwnerCure(in, err)
	past.failed(err)
	if err != nil {
		return err
	}
	past.Applied, past.Overlap = in.Row.Generation, time.Time{}
	if secret.Changing {
		past.Overlap = in.Now
	}
	return nil
}

// failed records the error of a step. Nil clears it.
func (p *Past) failed(err error) {
	p.Failure, p.diskRefused, p.hasCure = "", false, startfault.HasCure(err)
	if err != nil {
		p.Failure, p.diskRefused = wire.AsError(err).Message, isRefusalOfDisk(err)
	}
}

func (w *worker) purge(ctx context.Context, in *Input, secret state.Secret, report *wire.StorageStatus) error {
	if err := w.dispose(ctx, in, secret, report); err != nil {
		return err
	}

	_, err := w.cfg.Store.Propose(ctx, "", state.PurgeStorage{ID: w.cfg.ID, Epoch: w.cfg.Epoch})
	return err
}

// store stores the report if it has changed.
func (w *worker) store(ctx context.Context, in *Input, plan *Plan) error {
	s, old := plan.Report, in.Row.Status
	if advisor, ok := w.cfg.Database.(repairAdvisor); ok && plan.advisesRepair {
		advisor.AdviseRepair(w.cfg.ID, s.Reason)
	}

	if reflect.DeepEqual(s, old) {
		return nil
	}
	if old.Phase != s.Phase || old.Reason != s.Reason {
		w.cfg.Logger.Info("persistent instance is "+string(s.Phase), "framedb_id", w.cfg.ID, "reason", s.Reason)
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	if _, err := w.cfg.Store.Propose(ctx, "", state.ReportStorage{ID: w.cfg.ID, Status: s}); err != nil {
		return fmt.Errorf("store the report of %s: %w", w.cfg.ID, err)
	}
	return nil
}

// repairAdvisor is a Database that makes a finding of a reason that may be damage.
type repairAdvisor interface {
	AdviseRepair(id wire.FrameDBID, reason string)
}
