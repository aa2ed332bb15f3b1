package memory

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/framedb/framedb/actors/round"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/sentinel"
	"github.com/framedb/framedb/raftstore/state"
)

// storeTimeout bounds storing a report; without a leader the next round tries
// again.
const storeTimeout = 10 * time.Second

// worker runs rounds. State that must survive a restart is in cfg.Record.
type worker struct {
	cfg      Config
	now      func() time.Time
	services []Service
}

// result is the outcome of one round.
type result struct {
	round.Outcome
	seen observedServers
}

// observedServers is the part of an observation that the cluster's other actors need.
type observedServers struct {
	// master is the zero endpoint when it is not known for sure.
	master wire.Endpoint
	// sentinels and members list the running servers; valid if valid is true.
	valid              bool
	sentinels, members []wire.Endpoint
	tls                wire.TLSState
}

// round observes, plans and acts once. The caller must hold the cluster's round.Turn.
func (w *worker) round(ctx context.Context) result {
	held, release, err := w.cfg.Lease.Hold(ctx)
	if err != nil {
		return result{Outcome: round.Outcome{Err: err, Untold: err}}
	}
	defer release()
	// The time limit does not apply to storing the report.
	limited, cancel := context.WithTimeout(held, w.cfg.Timing.Round)
	defer cancel()
	in, ok := w.input()
	if !ok {
		return result{Outcome: round.Outcome{Gone: true}}
	}
	w.useTLS(in.Cluster.Status.TLS)
	if in.Cluster.Status.Phase != wire.PhaseRemoving {
		w.giveUpRemovedPods(limited, &in)
		in.Seen = w.observe(limited, &in.Cluster.ClusterSpec)
		w.cfg.Record.backups.mark(&in.Cluster, &in.Seen)
		w.cfg.Record.setObservation(in.Seen)
		w.detectDataLoss(&in)
	}
	in.Now = w.now()
	request := w.cfg.Record.pendingHandover()
	if request != nil {
		h := request.Handover
		in.Handover = &h
	}
	plan := MakePlan(in)
	w.cfg.Record.past.Reign = plan.Reign
	w.cfg.Record.past.stalemateSince = plan.stalemateSince
	defer w.cfg.Record.setDecision(request, plan.Handover) // once the report is stored
	res := w.outcome(&in, &plan)
	if purged := w.act(limited, &in, &plan); purged {
		return result{Outcome: round.Outcome{Gone: true}}
	}
	res.Within = w.stamp(limited, &in, &plan)
	if err := context.Cause(held); err != nil {
		return result{Outcome: round.Outcome{Err: err, Untold: err}} // the observation may be incomplete
	}
	res.Ready = res.Ready && plan.Report.Status.Phase == wire.PhaseReady && request == nil
	if res.Ready {
		w.releaseVolumes(limited)
	}
	w.reportAddress(&plan.Report.Status)
	w.reportLoss(&plan.Report.Status)
	res.Untold = w.store(ctx, &in, &plan.Report)
	res.Err = errors.Join(in.Seen.Err, res.Untold)
	return res
}

// owned returns the cluster's row and whether this node owns it in this epoch.
func (w *worker) owned(view *state.View) (*wire.Cluster, bool) {
	row, ok := view.Cluster(w.cfg.Cluster)
	return row, ok && row.Status.Owner == w.cfg.Node && row.Status.OwnerEpoch == w.cfg.Epoch
}

// mayAct returns an error if this node may no longer change the cluster. It runs before
// each action. It does not rely on timers or contexts alone, because the process may have
// been suspended. It checks the lease before the view: a valid lease guarantees that the
// view is recent enough.
func (w *worker) mayAct(ctx context.Context) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if !w.cfg.Lease.Stands() {
		return wire.Errorf(wire.CodeUnavailable, "cannot confirm that this node still owns the cluster")
	}
	if _, ok := w.owned(w.cfg.Store.View()); !ok {
		return wire.Errorf(wire.CodeConflict, "this node does not own the cluster in epoch %d any more", w.cfg.Epoch)
	}
	return nil
}

func (w *worker) input() (Input, bool) {
	view := w.cfg.Store.View()
	row, ok := w.owned(view)
	if !ok {
		return Input{}, false
	}
	in := Input{
		Cluster: *row, Past: w.cfg.Record.past,
		MaySurge:    !w.cfg.Driver.NodeBound(),
		Serves:      w.cfg.Tags.Serves(row.NodeTag, row.Name),
		sharedStamp: w.cfg.Record.stamper.shared,
	}
	for _, s := range w.services {
		if letters := s.Events(view); letters != "" {
			withEvents(&in.Cluster.ClusterSpec, letters)
		}
	}
	if master, ok := view.Instance(row.Status.Master); ok && len(row.Placement) > 0 {
		_, registered := view.Node(master.Node)
		in.masterRemoved = !registered
	}
	in.Stored = storedMembers(view, w.cfg.Cluster)
	return in, true
}

func (w *worker) outcome(in *Input, plan *Plan) result {
	res := result{Outcome: round.Outcome{Ready: true}, seen: observedServers{valid: in.Seen.Err == nil, sentinels: in.Seen.sentinels(), tls: plan.Report.Status.TLS}}
	for i := range in.Seen.Members {
		if m := &in.Seen.Members[i]; m.Redis.Running {
			res.seen.members = append(res.seen.members, m.redis())
		}
	}
	for _, a := range plan.Actions {
		if !isRoutine(a) {
			res.Acted, res.Ready = true, false
		}
	}
	if master, ok := in.Seen.agreed(in.Cluster.Quorum); ok {
		if m := in.Seen.memberAt(master); m != nil && m.Answers() && m.Info.Role == wire.RoleMaster {
			res.seen.master = master
		}
	}
	return res
}

// act executes the plan's actions in order while this node may act. The actions are
// independent, so it continues after a failure.
func (w *worker) act(ctx context.Context, in *Input, plan *Plan) (purged bool) {
	w.log(plan.Actions)
	for _, a := range plan.Actions {
		if err := w.mayAct(ctx); err != nil {
			w.cfg.Logger.Warn("round aborted", "cluster", w.cfg.Cluster, "before", a.String(), "err", err)
			return false
		}
		err := w.do(ctx, in, a)
		switch {
		case err == nil:
		case errors.Is(err, sentinel.ErrInProgress), errors.Is(err, context.Canceled):
		default:
			w.cfg.Logger.Warn("could not "+a.String(), "cluster", w.cfg.Cluster, "err", err)
			plan.Report.Blame(a, err)
		}
		if _, purge := a.(Purge); purge {
			w.cfg.Record.NoteRemoval(err == nil)
			return err == nil
		}
	}
	return false
}

// log logs the planned actions if they differ from the last round's.
func (w *worker) log(actions []Action) {
	var steps []string
	for _, a := range actions {
		if !isRoutine(a) {
			steps = append(steps, a.String())
		}
	}
	todo := strings.Join(steps, ", ")
	if todo != "" && todo != w.cfg.Record.past.logged {
		w.cfg.Logger.Info("reconcile", "cluster", w.cfg.Cluster, "do", todo)
	}
	w.cfg.Record.past.logged = todo
}

func (w *worker) do(ctx context.Context, in *Input, a Action) error {
	past := &w.cfg.Record.past
	switch a := a.(type) {
	case Apply:
		// Apply may restart a dead master as a replica while clients keep trying its socket, so
		// redirect them to the new master first.
		if master, _ := in.Seen.namedMaster(); in.Seen.memberAt(master).reportsMaster() && in.Seen.anyStopped() {
			w.redirect(ctx, in, master)
		}
		w.shareAnswers(in)
		err := w.cfg.Driver.Apply(ctx, w.cfg.Cluster, a.Spec)
		if err == nil && a.Generation != 0 {
			past.Applied = a.Generation
		}
		return err
	case Failover:
		past.FailoverAt = in.Now
		return w.failover(ctx, a)
	case KeepPaused:
		return normalizeError(holdWrites(ctx, w.cfg.Record.conns.At(a.Redis), handover))
	case Unfence:
		return unfence(ctx, w.cfg.Record.conns.At(a.Redis))
	case Follow:
		w.redirect(ctx, in, a.Master)
		return w.demoteFormerMaster(ctx, a)
	case reinstate:
		return w.reinstateMaster(ctx, a)
	case forcePromotion:
		return w.promote(ctx, a)
	case shutDown:
		return normalizeError(w.cfg.Record.conns.At(a.redis).Shutdown(ctx).Err())
	case Restart:
		past.RestartAt = in.Now
		return w.cfg.Driver.Restart(ctx, a.Member)
	case SentinelSet:
		return w.sentinelSet(ctx, a)
	case stopSentinel:
		return w.stopSentinel(ctx, a)
	case SentinelReset:
		return w.cfg.Sentinels.Reset(ctx, a.Sentinel)
	case ConfigSet:
		return w.cfg.Record.conns.configSet(ctx, a)
	case setNote:
		return w.cfg.Record.conns.setNote(ctx, a)
	case ServeTag:
		return w.cfg.Tags.Point(ctx, a.Tag, w.cfg.Cluster, a.Member)
	case ServeMaster:
		return w.serveMaster(ctx, a)
	case DropWriters:
		w.dropWriters(ctx, a)
		return nil
	case tlsAction:
		return w.doTLS(ctx, a)
	case Purge:
		return w.purge(ctx)
	}
	return fmt.Errorf("unknown action %T", a)
}

func (w *worker) sentinelSet(ctx context.Context, a SentinelSet) error {
	if a.Failover != "" {
		if err := w.cfg.Sentinels.SetFailoverPermission(ctx, a.Sentinel, a.Failover); err != nil {
			return err
		}
	}
	if a.InfoPeriod != 0 {
		if err := w.cfg.Sentinels.SetInfoPeriod(ctx, a.Sentinel, a.InfoPeriod); err != nil {
			return err
		}
	}
	return w.cfg.Sentinels.Set(ctx, a.Sentinel, a.Options)
}

func (c *Conns) configSet(ctx context.Context, a ConfigSet) error {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	var refused error // the first error in name order, so that the reported reason is stable
	for _, name := range slices.Sorted(maps.Keys(a.Options)) {
		err := c.At(a.Redis).ConfigSet(ctx, name, a.Options[name]).Err()
		if err != nil && refused == nil {
			refused = fmt.Errorf("set %s of %s: %w", name, a.Member, normalizeError(err))
		}
	}
	return refused
}

// purge removes a cluster. Writers receive routing messages through the cluster's own
// Redis, so purge first waits briefly until their new routes are published.
func (w *worker) purge(ctx context.Context) error {
	reportCtx, cancel := context.WithTimeout(ctx, w.cfg.Timing.Goodbye)
	defer cancel()
	if !w.cfg.Record.Outbox.Flush(reportCtx) {
		w.cfg.Logger.Warn("removing the cluster before all its writers were notified", "cluster", w.cfg.Cluster)
	}
	if err := w.cfg.Driver.Remove(ctx, w.cfg.Cluster); err != nil {
		return err
	}
	_, err := w.cfg.Store.Propose(ctx, "", state.PurgeCluster{Name: w.cfg.Cluster, Epoch: w.cfg.Epoch})
	return err
}

// store stores the report if anything in it is new.
func (w *worker) store(ctx context.Context, in *Input, r *Report) error {
	if !r.Differs(in) {
		return nil
	}
	if old := in.Cluster.Status; old.Phase != r.Status.Phase || old.Reason != r.Status.Reason {
		w.cfg.Logger.Info("cluster is "+string(r.Status.Phase), "cluster", w.cfg.Cluster, "reason", r.Status.Reason)
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	cmd := state.ReportCluster{Name: w.cfg.Cluster, Status: r.Status, Instances: r.Instances}
	if _, err := w.cfg.Store.Propose(ctx, "", cmd); err != nil {
		return fmt.Errorf("store the report of %s: %w", w.cfg.Cluster, err)
	}
	if r.Status.StableAddress != in.Cluster.Status.StableAddress {
		w.cfg.Record.Outbox.Refresh()
	}
	return w.awaitDecisions(ctx, &r.Status)
}

// awaitDecisions waits until this agent's view has the parts of a stored status that no round can
// observe again. A follower's view lags behind its proposals, so the next report would undo them.
func (w *worker) awaitDecisions(ctx context.Context, stored *wire.ClusterStatus) error {
	for {
		view := w.cfg.Store.View()
		row, owned := w.owned(view)
		if !owned {
			return nil
		}

		seen := &row.Status
		if seen.Stamp == stored.Stamp && seen.ForcedMaster == stored.ForcedMaster && seen.PartialLoss.At.Equal(stored.PartialLoss.At) {
			return nil
		}
		if err := view.Changed(ctx); err != nil {
			return fmt.Errorf("read back the report of %s: %w", w.cfg.Cluster, err)
		}
	}
}
