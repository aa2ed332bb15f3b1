package jobs

import (
	"cmp"
	"context"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/caller"
)

// Backlog is the work that a worker would find now.
type Backlog struct {
	// Left includes the objects in work. It leaves out those that have failed, so that they keep no scaler busy.
	Left   int64 `json:"left"`
	Done   int64 `json:"done"`
	Failed int64 `json:"failed"`
	// Counted is when the count began.
	Counted time.Time `json:"counted"`
	// Unreachable has the members of a set that could not be counted.
	Unreachable []wire.FrameDBID `json:"unreachable,omitempty"`
}

// Coordinator returns the node that coordinates the jobs of a bucket or a set. If all ask that node for
// backlogs, they share its counts.
//
// Errors: those of Members, ErrUnavailable.
func (s *Service) Coordinator(bucket wire.FrameDBID) (wire.NodeName, error) {
	home, err := s.home(bucket)
	if err != nil {
		return "", err
	}
	return home.Status.Owner, nil
}

// Backlog returns a recent count of a job's work, for which it has scanned the links of the job's folder.
// It needs no worker, and its cost does not depend on how often it is called; see backlogs.
//
// Errors: those of Status; ErrUnavailable if a link is, or while the first count is running.
func (s *Service) Backlog(ctx context.Context, id ID, scope Scope) (Backlog, error) {
	return s.backlogs.get(ctx, backlogKey{id, scope.String()}, func(done func(Backlog, error)) {
		if !s.enter() {
			done(Backlog{}, errStopping())
			return
		}

		go func() {
			defer s.work.Done()
			defer s.contain(id, func() { done(Backlog{}, wire.Errorf(wire.CodeInternal, "the count has crashed: see the agent's log")) })
			done(s.countBacklog(caller.With(s.ctx, caller.Of(ctx)), id, scope))
		}()
	})
}

func (s *Service) countBacklog(ctx context.Context, id ID, scope Scope) (Backlog, error) {
	backlog := Backlog{Counted: time.Now().UTC().Truncate(time.Millisecond)}
	stored, err := s.loadFor(ctx, id, scope)
	if err != nil {
		return Backlog{}, err
	}
	backlog.Unreachable = stored.unreachable

	var firstErr error
	isCounted := false
	for _, member := range stored.members {
		n, err := s.countMember(ctx, s.selectionOf(stored, member, scope))
		if err != nil {
			backlog.Unreachable, firstErr = append(backlog.Unreachable, member.ID), cmp.Or(firstErr, err)
			continue
		}

		isCounted = true
		backlog.Left += n.left
		backlog.Done += n.Done
		backlog.Failed += n.Failed
	}

	if !isCounted {
		return Backlog{}, firstErr
	}
	return backlog, nil
}

// countMember compares linked files as a run would, so that a file with the same bytes starts no worker.
func (s *Service) countMember(ctx context.Context, sel selection) (n counts, err error) {
	d := sel.definition
	folder, err := sel.bucket.sourceFolder(ctx, d)
	if err != nil {
		return n, err
	}

	statuses, err := s.cfg.Links.Scan(ctx, sel.bucket.id, scanOfFiles(folder, sel.files()), nil)
	if err != nil {
		return n, err
	}
	for _, link := range statuses {
		if link.State == wire.LinkUnavailable && !d.isLaterStep() {
			return n, wire.Errorf(wire.CodeUnavailable, "the backlog is unknown, because the link %q is unavailable: %s", link.Folder, link.Reason)
		}
	}

	sel.comparison = sel.bucket.compareIfPossible()
	err = sel.walk(ctx, func(c candidate) error {
		n.count(c, d.judge(c, noRun))
		return nil
	})
	return n, err
}
