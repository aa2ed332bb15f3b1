package jobs

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/lib/personal"
	"github.com/framedb/framedb/internal/persistent/dirbucket"
)

// isOnDirectory reports whether a job is a step on a directory that programs name by its path.
func (s *Service) isOnDirectory(job *storedJob) bool {
	bucket, found := s.cfg.View().Persistent(job.Bucket)
	return found && dirbucket.LinkOf(bucket) != nil && jobwire.FirstKey(job.definition.Folder) == dirbucket.Folder
}

// pathsFor returns session.Job.PathOf. A narrow token sees no origins.
func (s *Service) pathsFor(w Worker, d *definition) func(objects.Key) string {
	if d.Folder != dirbucket.Folder || w.Scope.Narrow {
		return nil
	}
	bucket, found := s.cfg.View().Persistent(w.Job.Bucket)
	if !found {
		return nil
	}

	directory := directoryOf(bucket, d)
	if !path.IsAbs(directory) {
		return nil
	}
	return func(key objects.Key) string {
		return directory + "/" + strings.TrimPrefix(string(key), dirbucket.Folder)
	}
}

// scanDirectory brings the listing of a job's files up to date, or returns the reason why it cannot. A directory that
// is unavailable keeps its listing, so its results stay readable.
func (s *Service) scanDirectory(ctx context.Context, job *storedJob) (problem string, err error) {
	timeout := cmp.Or(s.cfg.SampleScanTimeout, sampleScanTimeout)
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	statuses, err := s.cfg.Links.Scan(limited, job.Bucket, job.definition.scanRequest(dirbucket.Folder), nil)
	if err != nil {
		return fmt.Sprintf("it has not ended within %v", timeout), ctx.Err()
	}

	for _, link := range statuses {
		if link.State == wire.LinkUnavailable {
			return personal.Advice(s.cfg.IsPersonal).Address(link.Reason), nil
		}
		for _, left := range link.Scan.LeftOut {
			if left.Reason == wire.LeftOutUnreadable && left.Count > left.Unselected {
				return "the agent cannot read " + strings.Join(left.Examples, ", "), nil
			}
		}
	}
	return "", nil
}

// Rescan scans a job's directory, and compares the files that may have changed. Status and Search, which read no
// file, are up to date afterwards. It does nothing for any other job.
//
// Errors: those of Status.
func (s *Service) Rescan(ctx context.Context, id ID, scope Scope) error {
	job, err := s.loadFor(ctx, id, scope)
	if err != nil || !s.isOnDirectory(job) {
		return err
	}
	if _, err := s.scanDirectory(ctx, job); err != nil {
		return err
	}

	sel := s.selectionOf(job, job.members[0], scope)
	sel.comparison = sel.bucket.compareIfPossible()
	return sel.pairs(ctx, func(pair) error { return nil })
}

// SelectsFile reports whether a linked file would be an input. file is its path below a job's directory, or else its key.
// The last run of the chain's first step decides, and so does the caller's selection for that step. A caller that
// selects all may be a mere reader, so it adds only the files that have results.
//
// Errors: those of Status.
func (s *Service) SelectsFile(ctx context.Context, id ID, file string, chosen wire.JobSelection) (bool, error) {
	further := wire.JobSelection{Exclude: chosen.Exclude}
	if err := checkSelection(chosen); err != nil {
		return false, err
	}
	job, err := s.load(ctx, id)
	if err != nil {
		return false, err
	}

	key := objects.Key(file)
	if s.isOnDirectory(job) {
		key = dirbucket.Folder + key
	}
	at := slices.IndexFunc(job.members, func(m *wire.PersistentInstance) bool { return s.cfg.Links.WouldShow(m.ID, key) })
	if at < 0 {
		return false, nil
	}
	bucket := s.bucket(job.members[at].ID)

	first := &job.definition
	earlier, err := bucket.earlierSteps(ctx, first)
	if len(earlier) > 0 {
		first = earlier[len(earlier)-1]
	}

	caller := first.selecting(chosen)
	first = first.selecting(selectionFor(caller.files(), first.JobSelection))

	name, isBelow := strings.CutPrefix(string(key), jobwire.FirstKey(first.Folder))
	switch {
	case err != nil, !isBelow, !isSelected(further, name):
		return false, err
	case first.files().Match(name) && isSelected(first.JobSelection, name):
		return true, nil
	case selectionKey(chosen) != selectionKey(further):
		return caller.files().Match(name) && isSelected(chosen, name), nil
	}

	results := []objects.Key{objects.Key(jobwire.ResultsFolder(first.Name)) + key, partialKey(first.Name, key)}
	found, err := bucket.findAll(ctx, results)
	return len(found) > 0, err
}
