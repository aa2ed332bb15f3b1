package jobs

import (
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"regexp"
	"slices"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/notes"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// hashOfLine finds the answer that a line of a save or a result is about.
var hashOfLine = regexp.MustCompile(`^\{(?:"\w+":\d+,)*"(?:hash|same)":"([0-9a-f]{32})"`)

// redoRows deletes single answers from the saves, so that no worker of any version finds them. It also deletes the
// results that have them. The next run builds those again from the remaining answers.
func (s *Service) redoRows(ctx context.Context, id ID, scope Scope, redo wire.RedoJob) (changed wire.ChangedJob, err error) {
	job, err := s.loadAll(ctx, id)
	if err != nil {
		return changed, err
	}
	if redo.All || len(redo.Keys) > 0 || !job.definition.Rows {
		return changed, wire.InField("answers", wire.Errorf(wire.CodeInvalidArgument, "give it only for a job on rows, and without keys and all"))
	}
	if err := s.checkRedoRows(ctx, job, scope, redo.Answers); err != nil {
		return changed, err
	}
	defer s.askCoordinator(ctx, notes.Note{Kind: notes.Refresh, Job: id})

	for _, answers := range redo.Answers {
		sel := selection{bucket: s.bucket(answers.Bucket), definition: &job.definition, scope: scope}

		results, err := sel.deleteAnswers(ctx, objects.Key(answers.Key), answers.Hashes)
		changed.Results += results
		if err != nil {
			return changed, err
		}
	}
	return changed, nil
}

// checkRedoRows refuses an unknown input, and one whose worker would store the deleted answers again.
func (s *Service) checkRedoRows(ctx context.Context, job *storedJob, scope Scope, all []wire.RedoAnswers) error {
	var inWork []wire.JobWork
	if active, err := s.askCoordinator(ctx, notes.Note{Kind: notes.Inspect, Job: job.ID, Scope: scope}); err == nil {
		inWork = active.Job.InWork
	}

	for _, answers := range all {
		inputs, err := s.findInputs(ctx, job, scope, []string{answers.Key})
		if err != nil {
			return err
		}
		if !slices.Contains(inputs[answers.Bucket], objects.Key(answers.Key)) {
			return errNoInput(job, answers.Key)
		}

		isSame := func(w wire.JobWork) bool { return w.Bucket == answers.Bucket && w.Key == answers.Key }
		if slices.ContainsFunc(inWork, isSame) || len(inWork) == maxListed {
			return wire.InField("keys", wire.Errorf(wire.CodeConflict,
				"a worker may hold the answers for %q, and would store them again: stop the run, or wait for its end", answers.Key))
		}
	}
	return nil
}

// deleteAnswers returns the number of deleted results. Those go last, so an interrupted call can be repeated.
func (s selection) deleteAnswers(ctx context.Context, input objects.Key, hashes []string) (int64, error) {
	b, d := s.bucket, s.definition
	if err := s.saveOnlyCopy(ctx, input); err != nil {
		return 0, err
	}

	saved, err := b.savedOf(ctx, d.Name, input)
	if err != nil {
		return 0, err
	}
	saved = slices.DeleteFunc(saved, func(entry *bodies.Entry) bool { return !d.isRedonePart(entry) })

	isDoomed := map[string]bool{}
	for _, hash := range hashes {
		isDoomed[hash] = true
	}
	for i, entry := range saved {
		if err := b.deleteLines(ctx, entry, isDoomed, i == len(saved)-1); err != nil {
			return 0, err
		}
	}

	if err := b.store().Delete(ctx, partialKey(d.Name, input), objects.Condition{}); ignore(err, wire.ErrNotFound) != nil {
		return 0, err
	}
	if err := s.forgiveInput(ctx, input); err != nil {
		return 0, err
	}
	return b.deleteAll(ctx, s.resultsFor(ctx, []objects.Key{input}))
}

// saveOnlyCopy makes sure that the answers in an input's result outlive it.
func (s selection) saveOnlyCopy(ctx context.Context, input objects.Key) error {
	b, name := s.bucket, s.definition.Name
	saved, err := b.savedOf(ctx, name, input)
	if err != nil {
		return err
	}

	store := func(key objects.Key, opts bodies.SwapOptions, piece *bytes.Reader) error {
		return b.swap(ctx, key, piece, opts)
	}
	for result, err := range s.resultsFor(ctx, []objects.Key{input}) {
		if err == nil && isOnlyCopy(result, saved) {
			err = b.copyToSaved(ctx, result, savedPrefix(name, input), store)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// deleteLines replaces a save that has doomed lines. The latest save also gets a new count, which the status shows.
func (b bucket) deleteLines(ctx context.Context, save *bodies.Entry, isDoomed map[string]bool, isLatest bool) error {
	lines, err := b.readSave(ctx, save.Key)
	if errors.Is(err, wire.ErrCorrupt) { // a repair would bring its answers back
		return b.store().Delete(ctx, save.Key, objects.Condition{})
	} else if err != nil {
		return ignore(err, wire.ErrNotFound)
	}

	var kept []byte
	for line := range bytes.Lines(lines) {
		if match := hashOfLine.FindSubmatch(line); match == nil || !isDoomed[string(match[1])] {
			kept = append(kept, line...)
		}
	}
	if len(kept) == len(lines) && !isLatest {
		return nil
	}

	opts := bodies.SwapOptions{PutOptions: objects.PutOptions{Expires: save.Expires}, Old: save.Name}
	opts.ContentType, opts.User = contentSaved, maps.Clone(save.User)

	count := partsOf(save)
	deleted := min(int64(len(isDoomed)), count.Done)
	count.Done, count.Left = count.Done-deleted, count.Left+deleted
	noteParts(opts.User, count)
	return b.swap(ctx, save.Key, bytes.NewReader(kept), opts)
}

func (b bucket) readSave(ctx context.Context, key objects.Key) ([]byte, error) {
	r, err := b.store().Get(ctx, key, objects.GetOptions{})
	if err != nil {
		return nil, err
	}
	defer r.Close()

	return io.ReadAll(io.LimitReader(r, jobwire.MaxSave+1))
}

// forgiveInput lets the next run take an input whose failure would last.
func (s selection) forgiveInput(ctx context.Context, input objects.Key) error {
	found, err := s.bucket.findAll(ctx, []objects.Key{failureKey(s.definition.Name, input)})
	if err != nil || len(found) == 0 {
		return err
	}

	failures, err := s.readFailures(ctx, slices.Collect(maps.Values(found)))
	if err != nil || len(failures) == 0 || !failures[0].isFinal() {
		return err
	}
	return s.bucket.forgive(ctx, failures[0])
}
