package jobs

import (
	"context"
	"strings"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/recording"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/lib/objectdir"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// The metadata of results and failures.
const (
	metaInput   = "job-input"              // the checksum of the input
	metaVersion = recording.MetaJobVersion // of the job
	metaRows    = "job-rows"               // definition.RowOptions, unless that is empty
	metaLinked  = "job-linked"             // of a result: present if its input, or the source of that, was a linked file
	metaRead    = "job-read"               // of a result: "local" or "remote"; absent for a bucket in a store
)

// maxChain bounds how many jobs may lie between an object and a result. No key has room for more,
// so it only ends a circle of definitions.
const maxChain = 25

// selection is a part of a job's objects in one bucket.
type selection struct {
	bucket     bucket
	definition *definition
	scope      Scope
	// within is a prefix of the inputs' keys, and from is the lowest of them.
	within, from string
	depth        int
	// otherCase, if not nil, counts the objects that inputs leaves out only because of letter case.
	otherCase *int64
	// survey, if not nil, gets each object of the folder that inputs passes.
	survey *survey
	// missing, if not nil, counts the inputs for which results yields nothing, because they are left or failed.
	missing *int64
	// withPartial makes results yield the partial result of an input that has no whole one. It still counts as missing.
	withPartial bool
	// gone, if not nil, finds the results whose inputs are gone. Only results may be called then.
	gone *orphanFinder
	// earlier, if not nil, counts what the earlier steps of a chain lack.
	earlier *lack
	// mixture gets each result that a reader is sent.
	mixture *mixture
	// comparison may be nil. The stamp then decides for a linked file that nobody has compared yet.
	comparison *comparison
}

// selects reports whether an object of the folder is an input.
func (s selection) selects(input *bodies.Entry) bool {
	return s.matches(input, isSelected)
}

func (s selection) matches(input *bodies.Entry, match func(wire.JobSelection, string) bool) bool {
	name, isInFolder := strings.CutPrefix(string(input.Key), s.definition.Folder)
	return isInFolder && !objectdir.IsFolder(input.Info) && match(s.definition.JobSelection, name) && s.scope.Allows(input.Key) &&
		s.definition.selectsSegment(input) && !strings.HasSuffix(name, segmentSuffix) && s.definition.files().Match(name)
}

// inputs yields the job's inputs.
func (s selection) inputs(ctx context.Context) entries {
	return func(yield func(*bodies.Entry, error) bool) {
		isCompanion := s.companionFinder(ctx)

		for input, err := range s.folder(ctx) {
			isInput := err == nil && s.selects(input)
			if isInput {
				var isLeftOut bool
				isLeftOut, err = isCompanion(input)
				isInput = !isLeftOut
			}
			if err == nil && s.survey != nil && (isInput || s.matches(input, isAny)) {
				s.survey.note(strings.TrimPrefix(string(input.Key), s.definition.Folder), isInput)
			}

			if err == nil && !s.definition.isInShard(input.Key) {
				continue
			}
			if err != nil || isInput {
				if !yield(input, err) {
					return
				}
			} else if s.otherCase != nil && s.matches(input, isOtherCase) && !s.selects(input) {
				*s.otherCase++
			}
		}

		if s.survey != nil {
			if err := s.surveyResults(ctx); err != nil {
				yield(nil, err)
			}
		}
	}
}

// folder yields the objects of the job's folder. Of another job's results it yields only the present ones.
func (s selection) folder(ctx context.Context) entries {
	prefix := s.inputPrefix()
	if strings.HasPrefix(s.within, prefix) {
		prefix = s.within
	} else if !strings.HasPrefix(prefix, s.within) {
		return func(func(*bodies.Entry, error) bool) {}
	}

	parent, _, isChained := jobwire.SplitResult(s.definition.Folder)
	if isChained {
		return s.resultsOf(ctx, parent, prefix)
	}

	if s.definition.isOnRecordings() {
		return s.ofCameras(ctx, "", prefix)
	}

	return s.bucket.objects(ctx, prefix, s.from, func(key string) string {
		if strings.HasPrefix(key, jobwire.Root) {
			return jobwire.Root
		}
		return ""
	})
}

// resultsOf yields those present results of another job whose keys have the prefix.
func (s selection) resultsOf(ctx context.Context, name wire.JobName, prefix string) entries {
	return func(yield func(*bodies.Entry, error) bool) {
		parent, err := s.bucket.definition(ctx, name)
		if s.depth >= maxChain {
			err = wire.InField("folder", wire.Errorf(wire.CodeConflict, "job %s depends on its own results: remove one of the jobs in that circle", name))
		}
		if err != nil {
			if !isUnknownJob(err) {
				yield(nil, err)
			}
			return
		}

		folder := jobwire.ResultsFolder(name)
		all := parent.selecting(wire.JobSelection{Files: string(s.files())})
		all.Shard = s.definition.Shard
		inner := selection{bucket: s.bucket, definition: all, scope: s.scope, within: strings.TrimPrefix(prefix, folder), depth: s.depth + 1}
		if from, isInFolder := strings.CutPrefix(s.from, folder); isInFolder {
			inner.from = from
		}

		inner.earlier, inner.comparison = s.earlier, s.comparison
		inner.withPartial = s.definition.Rows
		if s.earlier != nil {
			inner.resultsAndLack(ctx, selectionFor(s.files(), parent.JobSelection))(yield)
		} else {
			inner.results(ctx)(yield)
		}
	}
}

// pair is an input and its result, which is nil if there is none. The result may be outdated.
type pair struct{ input, result *bodies.Entry }

// pairs calls f for each input, until f returns an error.
func (s selection) pairs(ctx context.Context, f func(pair) error) error {
	if s.comparison == nil {
		return s.listPairs(ctx, f)
	}

	c := comparer{comparison: s.comparison, definition: s.definition, next: f}
	if err := s.listPairs(ctx, func(p pair) error { return c.add(ctx, p) }); err != nil {
		return err
	}
	return c.flush(ctx)
}

func (s selection) listPairs(ctx context.Context, f func(pair) error) error {
	folder := jobwire.ResultsFolder(s.definition.Name)
	results := cursor{bucket: s.bucket, prefix: folder + s.inputPrefix()}

	for input, err := range s.inputs(ctx) {
		if err != nil {
			return err
		}

		key := folder + string(input.Key)
		if err := s.gone.passUntil(ctx, &results, key, f); err != nil {
			return err
		}

		result, err := results.find(ctx, key)
		if err != nil {
			return err
		}
		if err := f(pair{input, result}); err != nil {
			return err
		}
	}
	return s.gone.passUntil(ctx, &results, beyondKeys, f)
}

// results yields the results of the present inputs and version.
func (s selection) results(ctx context.Context) entries {
	return func(yield func(*bodies.Entry, error) bool) {
		partialOf := s.partialFinder(ctx)
		err := s.pairs(ctx, func(p pair) (err error) {
			if p.input == nil {
				if !yield(p.result, nil) {
					return errEnough
				}
				return nil
			}
			if s.missing != nil && !s.definition.isFor(p.result, p.input) {
				*s.missing++
			}

			result := p.result
			if !s.definition.isCurrent(result, p.input) {
				result, err = partialOf(p.input)
			}
			if result != nil && !yield(pair{p.input, result}.withSource(), nil) {
				return errEnough
			}
			return err
		})

		if err != nil && err != errEnough {
			yield(nil, err)
		}
	}
}

// errEnough ends a walk early.
var errEnough = wire.Errorf(wire.CodeInternal, "the walk was ended")

// isCurrent is like isFor. But that a segment was left to the live stage counts only for a run with Fill.
func (d *definition) isCurrent(outcome, input *bodies.Entry) bool {
	return d.isFor(outcome, input) && (d.Fill || !d.isSkip(outcome))
}

// isFor reports whether a result or a failure is for the input's content and the job's version.
// A damaged object has no metadata, so it is not.
func (d *definition) isFor(outcome, input *bodies.Entry) bool {
	return outcome != nil && d.hasMade(outcome) && hasBasis(outcome, input)
}

// hasMade is the part of isFor that needs no input.
func (d *definition) hasMade(outcome *bodies.Entry) bool {
	return !outcome.Damaged && outcome.User[metaVersion] == d.Version && outcome.User[metaRows] == d.RowOptions
}

// noteRowOptions adds to the metadata of a result or a failure.
func (d *definition) noteRowOptions(user map[string]string) {
	if d.RowOptions != "" {
		user[metaRows] = d.RowOptions
	}
}

// sumOf returns the zero checksum for a damaged input. Its result is thus left out, and it fails by name.
func sumOf(input *bodies.Entry) objects.Sum {
	if input.Damaged {
		return objects.Sum{}
	}
	return input.Sum
}
