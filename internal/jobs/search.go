package jobs

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/predictions"
)

// One step of a search ends at the first of these bounds.
const (
	stepObjects  = pageSize
	stepFailures = failurePage // inputs without a result, whose failures may have to be read
	stepBytes    = 4 << 20     // of results that are read for their labels
)

// maxSearched is the size of the largest result whose labels are read.
const maxSearched = 16 << 20

// Search selects outcomes of a job. The zero value selects all.
type Search struct {
	// After is Step.Next of the previous step.
	After string
	// Label selects the results that have it.
	Label string
	// MinScore is the score that the label must reach if it has one, in hundredths.
	MinScore int
	// Failed selects the failures.
	Failed bool
	// Count asks for Step.Labels.
	Count bool
}

func (s Search) readsLabels() bool { return s.Label != "" || s.Count }

// Step is a part of a search.
type Step struct {
	// Outcomes has the matches. Their failures have no traceback.
	Outcomes []Outcome `json:"outcomes"`
	// Searched counts the inputs of this step.
	Searched int `json:"searched"`
	// Unread counts the results whose labels are unknown, because they are too large or damaged.
	Unread int `json:"unread,omitempty"`
	// Labels counts the labels in all results of this step, whichever the search selects.
	Labels []LabelCount `json:"labels,omitempty"`
	// Next is empty after the last step.
	Next string `json:"next,omitempty"`
}

// Search does one bounded step through a job's inputs, bucket by bucket and in the order of the keys.
//
// Errors: those of Status; ErrUnavailable if the step has come to a bucket that does not answer.
func (s *Service) Search(ctx context.Context, id ID, scope Scope, search Search) (Step, error) {
	job, err := s.loadFor(ctx, id, scope)
	if err != nil {
		return Step{}, err
	}

	buckets := slices.Clone(job.unreachable)
	for _, member := range job.members {
		buckets = append(buckets, member.ID)
	}
	slices.Sort(buckets)

	lastBucket, lastKey, _ := strings.Cut(search.After, "/")
	at := slices.Index(buckets, wire.FrameDBID(lastBucket))
	if search.After == "" {
		at = 0
	} else if at < 0 {
		return Step{}, wire.InField("after", wire.Errorf(wire.CodeInvalidArgument,
			"%.400q is not a position in this job: give `next` of the previous answer", search.After))
	}
	if slices.Contains(job.unreachable, buckets[at]) {
		return Step{}, job.incomplete("the search cannot go on")
	}

	sel := selection{bucket: s.bucket(buckets[at]), definition: &job.definition, scope: scope}
	if lastKey != "" {
		sel.from = after(objects.Key(lastKey))
	}

	step, err := sel.step(ctx, search)
	if step.Next == "" && at+1 < len(buckets) {
		step.Next = string(buckets[at+1]) + "/"
	}
	return step, err
}

func (s selection) step(ctx context.Context, search Search) (Step, error) {
	pairs, last, err := s.nextPairs(ctx, search)
	if err != nil {
		return Step{}, err
	}

	step := Step{Outcomes: []Outcome{}, Searched: len(pairs)}
	if last != "" {
		step.Next = string(s.bucket.id) + "/" + string(last)
	}
	if search.readsLabels() {
		if pairs, err = s.searchLabels(ctx, pairs, search, &step); err != nil {
			return Step{}, err
		}
	}

	outcomes, err := s.outcomes(ctx, pairs)
	for _, outcome := range outcomes {
		if outcome.Failure != nil {
			outcome.Failure.Traceback = ""
		}
		if outcome.Failure != nil || !search.Failed {
			step.Outcomes = append(step.Outcomes, outcome)
		}
	}
	return step, err
}

// nextPairs returns the inputs of one step. last is the key at which it has stopped, or empty at the end.
func (s selection) nextPairs(ctx context.Context, search Search) (pairs []pair, last objects.Key, err error) {
	// What the job's patterns leave out counts too. Otherwise one step could list the whole folder.
	var listed, unfinished int
	var size int64
	err = s.unselected().pairs(ctx, func(p pair) error {
		listed++
		if s.selects(p.input) {
			pairs = append(pairs, p)
			if !s.definition.isCurrent(p.result, p.input) {
				unfinished++
			} else if search.readsLabels() && mayHaveLabels(p.result) {
				size += min(p.result.Size, maxSearched)
			}
		}

		if listed < stepObjects && unfinished < stepFailures && size < stepBytes {
			return nil
		}
		last = p.input.Key
		return errEnough
	})

	if err == errEnough {
		err = nil
	}
	return pairs, last, err
}

// searchLabels returns the pairs that have the search's label, or all if it has none. It fills in the step's counts.
func (s selection) searchLabels(ctx context.Context, pairs []pair, search Search, step *Step) (matches []pair, err error) {
	counts := labelCounts{}
	step.Unread, err = s.readPredictions(ctx, pairs, func(p pair, all []predictions.Prediction) {
		if search.Count {
			counts.add(all)
		}
		if search.selects(all) {
			matches = append(matches, p)
		}
	})

	step.Labels = counts.sorted()
	if search.Label == "" {
		return pairs, err
	}
	return matches, err
}

// readPredictions calls f for each present result that may have labels. It returns how many it could not read.
func (s selection) readPredictions(ctx context.Context, pairs []pair, f func(pair, []predictions.Prediction)) (unread int, err error) {
	pairs = slices.DeleteFunc(slices.Clone(pairs), func(p pair) bool {
		return !s.definition.isCurrent(p.result, p.input) || !mayHaveLabels(p.result)
	})

	sums := map[objects.Key]objects.Sum{}
	for _, p := range pairs {
		if !p.result.HasBody {
			sums[p.result.Key] = p.result.Sum
		}
	}
	small, err := s.bucket.readSmall(ctx, sums)
	if err != nil {
		return 0, err
	}

	for _, p := range pairs {
		data, isSmall := small[p.result.Key]
		if !isSmall {
			data, _, err = s.bucket.store().ReadAll(ctx, p.result.Key, maxSearched)
			if errors.Is(err, wire.ErrTooLarge) || errors.Is(err, wire.ErrCorrupt) {
				unread++
				continue
			}
			if ignore(err, wire.ErrNotFound) != nil {
				return 0, err
			}
		}

		f(p, predictionsOf(data))
	}
	return unread, nil
}
