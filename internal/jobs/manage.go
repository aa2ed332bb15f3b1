package jobs

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/notes"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// deleters is how many objects are deleted at the same time.
const deleters = 8

// loadAll is like load, but changes nothing unless all buckets answer. It selects all objects.
func (s *Service) loadAll(ctx context.Context, id ID) (*storedJob, error) {
	job, err := s.load(ctx, id)
	if err != nil {
		return nil, err
	}
	job.lastRun, job.definition.JobSelection = job.definition.JobSelection, wire.JobSelection{}
	return job, job.incomplete("nothing was changed")
}

// Retry makes all failed objects of a job count as left, also those that have killed their workers.
// Running workers try them now, and otherwise the next run does. A version that is not empty must be
// one that the job has had, and becomes its version again. Workers of any other store nothing once
// Retry has returned.
//
// Errors: those of Status; ErrInvalidArgument with Field "version"; ErrForbidden.
func (s *Service) Retry(ctx context.Context, id ID, scope Scope, version string) (changed wire.ChangedJob, err error) {
	job, err := s.loadAll(ctx, id)
	if err != nil {
		return changed, err
	}

	// Without a coordinator, nobody needs to be told.
	defer s.askCoordinator(ctx, notes.Note{Kind: notes.Refresh, Job: id})

	if version != "" {
		if err := s.goBack(ctx, job, scope, version); err != nil {
			return changed, err
		}
		if err := s.fence(ctx, job); err != nil {
			return changed, err
		}
	}

	for _, member := range job.members {
		sel := s.selectionOf(job, member, scope)
		err := sel.failures(ctx, func(failure *storedFailure) error {
			if !failure.isFinal() {
				return nil
			}
			changed.Failures++
			return sel.bucket.forgive(ctx, failure)
		})
		if err != nil {
			return changed, err
		}
	}
	return changed, nil
}

func (s *Service) goBack(ctx context.Context, job *storedJob, scope Scope, version string) error {
	d := job.definition
	if version != d.Version && !slices.Contains(d.Former, version) {
		return wire.InField("version", wire.Errorf(wire.CodeInvalidArgument,
			"job %s has never had the version %.120q: give one of %v, or start a worker with the new version", job.Name, version, append(d.Former, d.Version)))
	}

	if err := s.checkNewVersion(ctx, job, scope, version); err != nil {
		return err
	}

	job.definition = d.withVersion(version)
	for _, member := range job.members {
		b := s.bucket(member.ID)
		stored, err := b.definition(ctx, job.Name)
		if isUnknownJob(err) {
			continue
		} else if err != nil {
			return err
		}

		if err := b.swapDefinition(ctx, *job.definition.selecting(job.lastRun), stored.name); errors.Is(err, wire.ErrPrecondition) {
			return wire.Errorf(wire.CodeConflict, "a worker has just changed the version of job %s: look at it, and retry", job.Name)
		} else if err != nil {
			return err
		}

		if err := b.discardFormerParts(ctx, &job.definition); err != nil {
			return err
		}
	}
	return nil
}

// Prune deletes the results and the failures whose inputs are gone, and the outdated results of the
// inputs that have failed. Without force it keeps the results of linked files, whose mount may only be missing.
// A later step also loses what a prune of the earlier ones would take from it, so their order does not matter.
//
// Errors: those of Status; ErrConflict while a link of the job's folder is being scanned.
func (s *Service) Prune(ctx context.Context, id ID, scope Scope, force bool) (changed wire.ChangedJob, err error) {
	job, err := s.loadAll(ctx, id)
	if err != nil {
		return changed, err
	}
	if err := s.checkNoScan(ctx, job); err != nil {
		return changed, err
	}

	for _, member := range job.members {
		if err := s.selectionOf(job, member, scope).prune(ctx, force, &changed); err != nil {
			return changed, err
		}
	}
	return changed, nil
}

// resultsOfFailed yields the results that an older version or content has left for inputs that now fail.
func (s selection) resultsOfFailed(ctx context.Context) entries {
	return s.pickFromFailures(ctx, func(failure *storedFailure) *bodies.Entry {
		if !failure.isFinal() || failure.result.User[metaInput] == "" || s.definition.mayReuse(&failure.result) {
			return nil
		}
		return &failure.result
	})
}

func (s selection) orphanedFailures(ctx context.Context) entries {
	return s.pickFromFailures(ctx, func(failure *storedFailure) *bodies.Entry {
		if failure.input != nil && (failure.input.Source != nil || !s.definition.isLaterStep()) {
			return nil
		}
		return failure.entry
	})
}

// pickFromFailures yields the object that pick returns for each failure, unless that is nil.
func (s selection) pickFromFailures(ctx context.Context, pick func(*storedFailure) *bodies.Entry) entries {
	return func(yield func(*bodies.Entry, error) bool) {
		err := s.failures(ctx, func(failure *storedFailure) error {
			if picked := pick(failure); picked != nil && !yield(picked, nil) {
				return errEnough
			}
			return nil
		})

		if err != nil && err != errEnough {
			yield(nil, err)
		}
	}
}

// deleteAll deletes objects unless their bytes have changed since they were listed, and counts them.
func (b bucket) deleteAll(ctx context.Context, doomed entries) (int64, error) {
	var deleted atomic.Int64
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(deleters)

	for entry, err := range doomed {
		if err != nil || ctx.Err() != nil {
			group.Go(func() error { return errors.Join(err, ctx.Err()) })
			break
		}

		var condition objects.Condition
		if !entry.Damaged {
			condition.IfMatch = []objects.Sum{entry.Sum}
		}
		group.Go(func() error {
			err := b.store().Delete(ctx, entry.Key, condition)
			if err == nil {
				deleted.Add(1)
			}
			return ignore(ignore(err, wire.ErrNotFound), wire.ErrPrecondition)
		})
	}

	err := group.Wait()
	return deleted.Load(), err
}

// Remove deletes a job with its results and failures. The definition goes last, so that a removal
// that was interrupted can be repeated. With Scope.Files, all that belongs to other files stays.
//
// Errors: those of Status; ErrConflict while the job has workers; ErrForbidden if the scope does not
// allow all its objects.
func (s *Service) Remove(ctx context.Context, id ID, scope Scope) (changed wire.ChangedJob, err error) {
	job, err := s.loadAll(ctx, id)
	if err != nil {
		return changed, err
	}
	if err := s.checkRemovable(ctx, job, scope); err != nil {
		return changed, err
	}

	for _, member := range job.members {
		b := s.bucket(member.ID)
		if _, err := b.definition(ctx, id.Name); isUnknownJob(err) {
			continue // whatever lies in its folders is not the job's
		} else if err != nil {
			return changed, err
		}

		if scope.Files != "" {
			if hasOthers, err := s.selectionOf(job, member, scope).removeFiles(ctx, &changed); err != nil || hasOthers {
				return changed, err
			}
		}

		for folder, count := range map[string]*int64{jobwire.ResultsFolder(id.Name): &changed.Results, jobwire.FailuresFolder(id.Name): &changed.Failures} {
			n, err := b.deleteAll(ctx, b.objects(ctx, folder, "", nil))
			*count += n
			if err != nil {
				return changed, err
			}
		}

		if err := b.discardParts(ctx, id.Name, func(*bodies.Entry) bool { return true }); err != nil {
			return changed, err
		}

		err := b.store().Delete(ctx, objects.Key(jobwire.DefinitionKey(id.Name)), objects.Condition{})
		if ignore(err, wire.ErrNotFound) != nil {
			return changed, err
		}
	}

	s.metrics.forget(id)
	return changed, nil
}

func (s *Service) checkRemovable(ctx context.Context, job *storedJob, scope Scope) error {
	active, err := s.askCoordinator(ctx, notes.Note{Kind: notes.Inspect, Job: job.ID})
	if err != nil {
		return err
	}
	if workers := active.Job.Workers; workers > 0 {
		return wire.Errorf(wire.CodeConflict, "job %s has %d workers: stop them first", job.Name, workers)
	}
	return s.checkOwnsAll(ctx, job, scope, "remove it")
}

// checkNewVersion refuses a version that would hide the results of sources beyond the scope.
func (s *Service) checkNewVersion(ctx context.Context, job *storedJob, scope Scope, version string) error {
	if version == job.definition.Version {
		return nil
	}
	return s.checkOwnsAll(ctx, job, scope, "change its version")
}

// checkOwnsAll returns an ErrForbidden unless the scope allows all results and failures of a job.
func (s *Service) checkOwnsAll(ctx context.Context, job *storedJob, scope Scope, what string) error {
	if !scope.Narrow {
		return nil
	}

	for _, member := range job.members {
		for _, folder := range append(partsFolders(job.Name), jobwire.ResultsFolder(job.Name), jobwire.FailuresFolder(job.Name)) {
			for entry, err := range s.bucket(member.ID).objects(ctx, folder, "", nil) {
				if err != nil {
					return err
				}
				if !scope.Allows(entry.Key) {
					return wire.Errorf(wire.CodeForbidden, "job %s has results for sources that the token does not allow: %s with another token", job.Name, what)
				}
			}
		}
	}
	return nil
}
