package runs

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"

	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/raftstore/state"
)

// A request that waits asks Redis at intervals from firstRunPoll to lastRunPoll.
const firstRunPoll, lastRunPoll = time.Millisecond, 40 * time.Millisecond

// Update starts, paces and ends a run. The run's state is in Redis and in the request.
func (s *Service) Update(ctx context.Context, source wire.SourceID, in *wire.UpdateRun, wait time.Duration) (wire.Run, error) {
	in.Error = strings.Map(printable, in.Error)
	until := time.Now().Add(wait)
	for pause := retry.NewBackoff(firstRunPoll, lastRunPoll); ; {
		v := s.cfg.Control.ViewWith(ctx, func(v *state.View) bool { return hasCopies(v, source, in.Clusters) })
		run, err := s.updateRun(ctx, v, source, in)
		if err == nil {
			s.heard(source, run.State == wire.RunEnded)
		}
		if err != nil || isAwaited(in, run) || time.Now().After(until) || s.cfg.Stopping.Err() != nil || !retry.Sleep(ctx, pause.NextBackOff()) {
			return run, err
		}
	}
}

// printable keeps a writer's text from controlling the terminals of consumers.
func printable(c rune) rune {
	if unicode.IsControl(c) {
		return ' '
	}
	return c
}

// isAwaited reports whether a run is in the state that a request waits for.
func isAwaited(in *wire.UpdateRun, run wire.Run) bool {
	if run.State != wire.RunRunning {
		return run.State == wire.RunEnded
	}
	return !in.End && (in.UntilDone == nil || run.Done >= *in.UntilDone)
}

// copiesOf returns the clusters on which a source has groups.
func copiesOf(v *state.View, source wire.SourceID) (clusters []wire.ClusterName) {
	for _, m := range v.GroupedMappings(source) {
		clusters = append(clusters, m.Cluster)
	}
	return clusters
}

// hasCopies reports whether a source has groups, and has them on all of the given clusters.
func hasCopies(v *state.View, source wire.SourceID, clusters []wire.ClusterName) bool {
	copies := copiesOf(v, source)
	return len(copies) > 0 && !slices.ContainsFunc(clusters, func(c wire.ClusterName) bool { return !slices.Contains(copies, c) })
}

// checkRun returns an error if groups cannot get the frames of a source.
func checkRun(v *state.View, source wire.SourceID) error {
	if len(v.MappingsOf(source)) == 0 {
		return wire.InField("source", wire.Errorf(wire.CodeNotFound, "source %q has no mapping: check the name with framedb source list, or run framedb source map %s --groups", source, source))
	}
	if len(v.GroupedMappings(source)) == 0 {
		return wire.Errorf(wire.CodeConflict, "source %q has no consumer groups, which a run needs: framedb source metadata %[1]s --node-tag %s --groups",
			source, v.MappingsOf(source)[0].NodeTag)
	}
	if stage := v.GroupedMappings(source)[0].Stage; stage != nil {
		return wire.Errorf(wire.CodeConflict, "source %q belongs to the stage %s: write the run to %s, which covers the stages behind it", source, stage.Group, stage.Origin)
	}
	if in, found := v.Ingestion(source); found && in.Target != "" {
		return wire.Errorf(wire.CodeConflict, "the frames of source %q go to the target %s and not to its groups: framedb ingestion update %s --target=''", source, in.Target, source)
	}
	return nil
}

// updateRun applies an update on each cluster of a run.
func (s *Service) updateRun(ctx context.Context, v *state.View, source wire.SourceID, in *wire.UpdateRun) (wire.Run, error) {
	u := groupstore.RunUpdate{
		ID: in.Run, Agent: s.cfg.Node, Resumed: len(in.Clusters) > 0, Skips: skipsOf(v, source),
		Job: in.Job, Unordered: in.Unordered, Window: in.Window,
		Progress: in.Progress, NameFailures: in.NameFailures, Noted: in.Noted,
		Frames: in.Frames, Close: in.End, Abort: in.Abort, Error: in.Error,
	}
	r := runCopies{service: s, view: v, source: source, clusters: copiesOf(v, source)}
	if !u.Resumed {
		if err := checkRun(v, source); err != nil {
			return wire.Run{}, err
		}
	} else {
		if !u.Abort && !hasCopies(v, source, in.Clusters) {
			u.Abort, u.Error = true, "the source was moved or unmapped, or has lost its groups"
		}
		r.clusters = slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(in.Clusters))), func(c wire.ClusterName) bool {
			_, exists := v.Cluster(c)
			return !exists
		})
	}
	reports, err := r.update(ctx, u, nil)
	if failed := slices.IndexFunc(reports, func(r groupstore.RunReport) bool { return r.Failed }); failed >= 0 && !u.Abort && !u.Close {
		u.Abort, u.Error = true, reports[failed].Error
		r.update(ctx, u, nil) // a cluster that does not answer misses the heartbeat instead
	}
	if u.Abort {
		return wire.Run{State: wire.RunEnded, Error: u.Error}, nil
	}
	if err != nil {
		return wire.Run{}, err
	}
	if !slices.ContainsFunc(reports, func(r groupstore.RunReport) bool { return !r.Begun && !r.Over }) {
		run := r.describe(reports, in.Frames)
		if in.Progress && (run.State == wire.RunRunning || in.NameFailures) {
			run.Progress = progressOf(reports)
		}
		return run, nil
	}
	return r.begin(ctx, u, reports, in)
}

// begin begins a run that waits, if all its groups have consumers.
func (r *runCopies) begin(ctx context.Context, u groupstore.RunUpdate, reports []groupstore.RunReport, in *wire.UpdateRun) (wire.Run, error) {
	chains := make([]chain, len(reports))
	for i, report := range reports {
		chains[i] = chain{r.source, stagesOn(r.view, r.source, r.clusters[i]), report}
	}

	awaited, missing := chooseGroups(r.view, chains, in.WaitFor)
	var unread []wire.GroupName
	if in.AwaitReaders && len(in.WaitFor) == 0 && len(missing) == 0 {
		unread = unreadStages(r.view, chains, awaited)
	}
	if len(awaited) == 0 || len(missing) > 0 || len(unread) > 0 || !r.knowsStages(ctx, awaited) {
		return wire.Run{State: wire.RunWaiting, Awaited: awaited, Missing: missing, Unread: unread}, nil
	}

	u.Begin = true
	reports, err := r.update(ctx, u, func(i int) map[wire.SourceID][]wire.GroupName { return chains[i].await(awaited) })
	return r.describe(reports, u.Frames), err
}

// knowsStages reports whether the run's view has all stages. Redis may know a group that has just
// begun at another agent.
func (r *runCopies) knowsStages(ctx context.Context, groups []wire.GroupName) bool {
	now := r.service.cfg.Control.ViewWith(ctx, func(v *state.View) bool {
		return !slices.ContainsFunc(groups, func(g wire.GroupName) bool {
			_, recorded := v.Group(g)
			return !recorded && !g.Anonymous()
		})
	})
	return len(now.StagesOf(r.source)) == len(r.view.StagesOf(r.source))
}

// runCopies is a run on the clusters of its source.
type runCopies struct {
	service  *Service
	view     *state.View
	source   wire.SourceID
	clusters []wire.ClusterName
}

// update calls all clusters at once, so that one that is down costs the others no heartbeat.
// await returns the groups to wait for on a cluster by source, and may be nil.
func (r *runCopies) update(ctx context.Context, u groupstore.RunUpdate, await func(cluster int) map[wire.SourceID][]wire.GroupName) ([]groupstore.RunReport, error) {
	ctx, cancel := context.WithTimeout(ctx, clusterTimeout)
	defer cancel()
	reports := make([]groupstore.RunReport, len(r.clusters))
	var calls errgroup.Group
	for i, name := range r.clusters {
		u := u
		if u.Stages = stagesOn(r.view, r.source, name); await != nil {
			groups := await(i)
			u.Await = groups[r.source]
			for j, stage := range u.Stages {
				u.Stages[j].Await = groups[stage.Source]
			}
		}
		calls.Go(func() error {
			to, err := r.service.cfg.Clusters.Get(r.view, name)
			if err == nil {
				known := r.service.writers.progressOn(r.source, name)
				reports[i], known, err = clusterpool.Groups(to).UpdateRunAfter(ctx, r.source, u, known)
				if u.Progress && err == nil {
					r.service.writers.noteProgress(r.source, name, known)
				}
			}
			if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, wire.ErrOutcomeUnknown) {
				err = wire.Errorf(wire.CodeUnavailable, "cluster %s does not answer", name)
			}
			if errors.Is(err, wire.ErrUnavailable) { // as during a failover; clients retry only with RetryAfter
				temporary := *wire.AsError(err)
				temporary.RetryAfter = time.Second
				return &temporary
			}
			return err
		})
	}
	return reports, calls.Wait()
}

// progressOf sums up the progress on the clusters of a run.
func progressOf(reports []groupstore.RunReport) *wire.RunProgress {
	var p wire.RunProgress
	for _, report := range reports {
		p.Unfinished, p.Missed = slices.AppendSeq(p.Unfinished, maps.Keys(report.Unfinished)), p.Missed || report.Missed
		p.Failed = append(p.Failed, report.GivenUp...)
	}
	slices.Sort(p.Unfinished)
	p.Unfinished = slices.Compact(p.Unfinished)
	return &p
}

// describe sums up the reports of a run that has begun, or has ended before that.
func (r *runCopies) describe(reports []groupstore.RunReport, stored int64) wire.Run {
	run := wire.Run{State: wire.RunEnded, Clusters: r.clusters, Done: stored, Announced: new(int64)}
	for i, report := range reports {
		if run.Error = cmp.Or(run.Error, report.Error); !report.Over {
			run.State = wire.RunRunning
		}
		for name, g := range report.Groups {
			if run.Awaited = append(run.Awaited, name); !g.Consumed {
				run.Missing = append(run.Missing, name)
			}
		}
		*run.Announced = max(*run.Announced, report.Announced)
		run.Window = max(run.Window, report.Window)
		run.Done = min(run.Done, stored-report.Backlog)
		if share := writerShare(r.view, r.source, r.clusters[i], report); share > 0 {
			run.MaxBytes = min(cmp.Or(run.MaxBytes, share), share)
		}
	}
	if run.State != wire.RunEnded {
		run.Error = ""
	}
	slices.Sort(run.Awaited)
	slices.Sort(run.Missing)
	run.Awaited, run.Missing = slices.Compact(run.Awaited), slices.Compact(run.Missing)
	return run
}
