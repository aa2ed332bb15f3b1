package jobs

import (
	"context"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/notes"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// Redo deletes the results of some inputs or of all, so that they count as left. Running workers compute
// them now, and otherwise the next run does. A result whose input is gone stays, because nothing could replace it.
// For all results of a later step, that is the first input of the chain.
//
// Errors: those of Status; ErrInvalidArgument or ErrNotFound with Field "keys", after which nothing has changed.
func (s *Service) Redo(ctx context.Context, id ID, scope Scope, redo wire.RedoJob) (changed wire.ChangedJob, err error) {
	if len(redo.Answers) > 0 {
		return s.redoRows(ctx, id, scope, redo)
	}
	if redo.All && len(redo.Keys) > 0 {
		return changed, wire.InField("keys", wire.Errorf(wire.CodeInvalidArgument, "give either keys or all"))
	}

	job, err := s.loadAll(ctx, id)
	if err != nil {
		return changed, err
	}
	inputs, err := s.findInputs(ctx, job, scope, redo.Keys)
	if err != nil {
		return changed, err
	}

	// Without a coordinator, nobody needs to be told.
	defer s.askCoordinator(ctx, notes.Note{Kind: notes.Refresh, Job: id})

	for _, member := range job.members {
		sel := s.selectionOf(job, member, scope)
		doomed := sel.resultsFor(ctx, inputs[member.ID])
		if redo.All && job.definition.isLaterStep() {
			doomed = sel.resultsOfSources(ctx)
		} else if redo.All {
			doomed = sel.resultsOfInputs(ctx)
		}

		if err := sel.redoParts(ctx, inputs[member.ID], redo.All); err != nil {
			return changed, err
		}

		results, err := sel.bucket.deleteAll(ctx, doomed)
		changed.Results += results
		if err != nil {
			return changed, err
		}
	}
	return changed, nil
}

// redoParts discards the saved answers and partial results of some inputs, or of all. It also forgives their
// failures, because a run leaves a damaged object alone, and would not replace its partial result.
func (s selection) redoParts(ctx context.Context, inputs []objects.Key, all bool) error {
	d := s.definition
	if !d.Parts || (!all && len(inputs) == 0) {
		return nil
	}
	if all && d.isLaterStep() {
		return s.redoPartsOfLaterStep(ctx)
	}

	isRedone := map[string]bool{} // by the owners of parts
	for _, key := range inputs {
		isRedone[savedPrefix(d.Name, key)] = true
	}
	if all {
		for input, err := range s.inputs(ctx) {
			if err != nil {
				return err
			}
			isRedone[savedPrefix(d.Name, input.Key)] = true
		}
	}

	err := s.bucket.discardParts(ctx, d.Name, func(entry *bodies.Entry) bool {
		return d.isRedonePart(entry) && isRedone[ownerOfParts(d.Name, entry.Key)]
	})
	if err != nil {
		return err
	}
	return s.failures(ctx, func(failure *storedFailure) error {
		if failure.input == nil || !failure.isFinal() || !isRedone[savedPrefix(d.Name, failure.input.Key)] {
			return nil
		}
		return s.bucket.forgive(ctx, failure)
	})
}

// isRedonePart spares the answers of other versions. A damaged object may be of this one, and may be repaired.
func (d *definition) isRedonePart(entry *bodies.Entry) bool {
	return entry.Damaged || d.isOfVersion(entry)
}

// redoPartsOfLaterStep is redoParts for all inputs, also those that an earlier step has yet to store again.
func (s selection) redoPartsOfLaterStep(ctx context.Context) error {
	isOwn, err := s.partsFilter(ctx)
	if err != nil {
		return err
	}

	err = s.bucket.discardParts(ctx, s.definition.Name, func(entry *bodies.Entry) bool {
		return s.definition.isRedonePart(entry) && isOwn(entry)
	})
	if err != nil {
		return err
	}

	return s.failures(ctx, func(failure *storedFailure) error {
		if !failure.hasFinalState() {
			return nil
		}
		return s.bucket.forgive(ctx, failure)
	})
}

// inputKey returns the key of the input that a caller means. The later steps on a directory show the keys of
// its files, and a client need not know the steps before.
func (d *definition) inputKey(given string) string {
	sources := jobwire.FirstKey(d.Folder)
	if name, isSource := strings.CutPrefix(given, sources); isSource && sources != "" && !strings.HasPrefix(given, d.Folder) {
		return d.Folder + name
	}
	return given
}

// findInputs returns which buckets have the keys. It refuses a key that is in none.
func (s *Service) findInputs(ctx context.Context, job *storedJob, scope Scope, keys []string) (map[wire.FrameDBID][]objects.Key, error) {
	var wanted []objects.Key
	for _, key := range keys {
		input := objects.Key(job.definition.inputKey(key))
		if input.Validate() != nil {
			return nil, errNoInput(job, key)
		}
		wanted = append(wanted, input)
	}
	slices.Sort(wanted)
	wanted = slices.Compact(wanted)

	byBucket, isFound := map[wire.FrameDBID][]objects.Key{}, map[objects.Key]bool{}
	for _, member := range job.members {
		sel := s.selectionOf(job, member, scope)
		for page := range slices.Chunk(wanted, pageSize) {
			found, err := sel.findWithPartials(ctx, page)
			if err != nil {
				return nil, err
			}

			for key, input := range found {
				if sel.selects(&input) {
					byBucket[member.ID], isFound[key] = append(byBucket[member.ID], key), true
				}
			}
		}
	}

	if i := slices.IndexFunc(wanted, func(key objects.Key) bool { return !isFound[key] }); i >= 0 {
		return nil, errNoInput(job, string(wanted[i]))
	}
	return byBucket, nil
}

func errNoInput(job *storedJob, key string) error {
	remedy := "give the keys that its results show"
	if !strings.HasPrefix(key, job.definition.Folder) {
		remedy += ", which begin with " + job.definition.Folder
	}
	return wire.InField("keys", wire.Errorf(wire.CodeNotFound, "%.300q is not an input of job %s, so nothing was changed: %s", key, job.Name, remedy))
}

// resultsFor yields the results of the job's version for these inputs.
func (s selection) resultsFor(ctx context.Context, inputs []objects.Key) entries {
	return func(yield func(*bodies.Entry, error) bool) {
		for page := range slices.Chunk(inputs, pageSize) {
			keys := make([]objects.Key, len(page))
			for i, input := range page {
				keys[i] = objects.Key(jobwire.ResultsFolder(s.definition.Name)) + input
			}

			found, err := s.bucket.findAll(ctx, keys)
			if err != nil {
				yield(nil, err)
				return
			}
			for _, result := range found {
				if s.definition.isOfVersion(&result) && !yield(&result, nil) {
					return
				}
			}
		}
	}
}

// resultsOfInputs yields the results of the job's version whose inputs exist. An outdated one is among them,
// because it would count again if its input got its former bytes back.
func (s selection) resultsOfInputs(ctx context.Context) entries {
	return func(yield func(*bodies.Entry, error) bool) {
		err := s.pairs(ctx, func(p pair) error {
			if s.definition.isOfVersion(p.result) && !yield(p.result, nil) {
				return errEnough
			}
			return nil
		})

		if err != nil && err != errEnough {
			yield(nil, err)
		}
	}
}

// resultsOfSources is like resultsOfInputs, for a later step. An input may be missing or outdated for now, and its
// result would count again once the step before has stored the same bytes. So only the source must exist.
func (s selection) resultsOfSources(ctx context.Context) entries {
	return func(yield func(*bodies.Entry, error) bool) {
		d := s.definition
		sources := cursor{bucket: s.bucket, prefix: jobwire.FirstKey(d.Folder)}

		for result, err := range s.bucket.objects(ctx, jobwire.ResultsFolder(d.Name)+d.Folder, "", nil) {
			var source *bodies.Entry
			if err == nil && d.isOfVersion(result) && s.scope.Allows(result.Key) {
				source, err = sources.findAgain(ctx, jobwire.FirstKey(string(result.Key)))
			}

			if err != nil {
				yield(nil, err)
				return
			}
			if source != nil && !yield(result, nil) {
				return
			}
		}
	}
}

func (d *definition) isOfVersion(result *bodies.Entry) bool {
	return result != nil && result.User[metaVersion] == d.Version
}
