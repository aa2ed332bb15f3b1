package jobs

import (
	"context"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// prune does the work of Service.Prune in one bucket, and adds its counts to changed.
func (s selection) prune(ctx context.Context, force bool, changed *wire.ChangedJob) error {
	earlier, err := s.bucket.earlierSteps(ctx, s.definition)
	if err != nil {
		return err
	}

	isOwnPart, err := s.partsFilter(ctx)
	if err != nil {
		return err
	}

	kept := &changed.Kept
	if force {
		kept = nil
	}

	for _, doomed := range []entries{s.orphans(ctx, earlier, kept), s.resultsOfFailed(ctx), s.resultsOfFailedEarlier(ctx, earlier)} {
		results, err := s.bucket.deleteAll(ctx, doomed)
		changed.Results += results
		if err != nil {
			return err
		}
	}

	failures, err := s.bucket.deleteAll(ctx, s.orphanedFailures(ctx))
	changed.Failures += failures
	if err != nil {
		return err
	}
	return s.pruneParts(ctx, force, isOwnPart)
}

// orphans yields the results whose inputs are gone, in this step or an earlier one. It never yields what another
// program has put there. If kept is not nil, it leaves out and counts those whose linked files are gone.
func (s selection) orphans(ctx context.Context, earlier []*definition, kept *int64) entries {
	return func(yield func(*bodies.Entry, error) bool) {
		inputs := []*cursor{{bucket: s.bucket, prefix: s.definition.Folder}}
		for _, step := range earlier {
			if !step.isOnRecordings() { // whose results outlive their inputs
				inputs = append(inputs, &cursor{bucket: s.bucket, prefix: step.Folder})
			}
		}

		for result, err := range s.bucket.objects(ctx, jobwire.ResultsFolder(s.definition.Name)+s.inputPrefix(), "", nil) {
			if err == nil && (result.User[metaInput] == "" || s.definition.outlives(result) || !s.scope.Allows(result.Key)) {
				continue
			}

			var found lineage
			if err == nil {
				found, err = trace(ctx, result, inputs)
			}

			switch {
			case err != nil:
				yield(nil, err)
				return
			case found.isSourceGone && found.isLinked && kept != nil:
				*kept++
			case found.hasGap && !yield(result, nil):
				return
			}
		}
	}
}

// lineage is what is left of the objects from which a result was computed.
type lineage struct {
	hasGap, isSourceGone bool
	// isLinked is true if any of the results says that the source was a linked file.
	isLinked bool
}

// trace follows a result back through the steps, each of which has a cursor in its inputs.
func trace(ctx context.Context, result *bodies.Entry, inputs []*cursor) (lineage, error) {
	found := lineage{isLinked: result.User[metaLinked] != ""}
	key := string(result.Key)

	for _, step := range inputs {
		_, key, _ = jobwire.SplitResult(key)
		input, err := step.findAgain(ctx, key)
		if err != nil {
			return found, err
		}

		if input == nil {
			found.hasGap, found.isSourceGone = true, key == jobwire.FirstKey(key)
		} else if input.User[metaLinked] != "" {
			found.isLinked = true
		}
	}
	return found, nil
}

// findAgain is like find. The cursor's page may be old, so it looks a missing object up once more. A partial result
// stands for a missing whole one.
func (c *cursor) findAgain(ctx context.Context, key string) (*bodies.Entry, error) {
	if entry, err := c.find(ctx, key); entry != nil || err != nil {
		return entry, err
	}

	found, err := c.bucket.findAll(ctx, []objects.Key{objects.Key(key)})
	if err == nil && len(found) == 0 {
		found, err = c.bucket.findPartialInputs(ctx, []objects.Key{objects.Key(key)})
	}
	if entry, exists := found[objects.Key(key)]; exists {
		return &entry, nil
	}
	return nil, err
}

// resultsOfFailedEarlier yields the results that follow from those which resultsOfFailed yields for an earlier step.
func (s selection) resultsOfFailedEarlier(ctx context.Context, earlier []*definition) entries {
	return func(yield func(*bodies.Entry, error) bool) {
		folders := jobwire.ResultsFolder(s.definition.Name)

		for _, step := range earlier {
			sel := selection{bucket: s.bucket, definition: step.selecting(wire.JobSelection{}), scope: s.scope}
			for outdated, err := range sel.resultsOfFailed(ctx) {
				var found map[objects.Key]bodies.Entry
				if err == nil {
					found, err = s.bucket.findAll(ctx, []objects.Key{objects.Key(folders) + outdated.Key})
				}
				if err != nil {
					yield(nil, err)
					return
				}

				for _, result := range found {
					if result.User[metaInput] != "" && !yield(&result, nil) {
						return
					}
				}
			}
			folders += jobwire.ResultsFolder(step.Name)
		}
	}
}
