package jobs

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/session"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// WantedInputs says of which inputs a reader wants to know more than their results. An input is begun if it has
// no whole result, but a failure or some answers.
type WantedInputs string

const (
	inputsAll       WantedInputs = "all"
	inputsBegun     WantedInputs = "begun" // beside the whole results
	inputsOnlyBegun WantedInputs = "only_begun"
)

func (w WantedInputs) validate() error {
	if slices.Contains([]WantedInputs{"", inputsAll, inputsBegun, inputsOnlyBegun}, w) {
		return nil
	}
	return wire.InField("inputs", wire.Errorf(wire.CodeInvalidArgument, "%.100q is unknown: give all, begun or only_begun", w))
}

// inputReader reads the results of one bucket with their inputs.
type inputReader struct {
	selection
	member *wire.PersistentInstance
	wanted WantedInputs

	hasNoSaves bool
	partialOf  func(*bodies.Entry) (*bodies.Entry, error)

	// The present page has an element of inputs for each result, which may be nil.
	page   []*bodies.Entry
	inputs []*jobwire.Input
	inline int64
}

func (r *inputReader) read(s selection, ctx context.Context, pages chan<- []*jobwire.Message) (err error) {
	s.withPartial = true
	r.selection, r.partialOf = s, s.partialFinder(ctx)
	if r.hasNoSaves, err = s.bucket.isEmpty(ctx, jobwire.SavedFolder(s.definition.Name)); err != nil {
		return err
	}

	err = s.walk(ctx, func(c candidate) error {
		if err := r.take(ctx, c); err != nil || (len(r.page) < pageSize && r.inline < resultsPageBytes) {
			return err
		}
		return r.flush(ctx, pages)
	})
	if err != nil {
		return err
	}
	return r.flush(ctx, pages)
}

func (r *inputReader) take(ctx context.Context, c candidate) error {
	switch {
	case c.input == nil:
		r.add(c.result, nil)
	case r.within != "" && r.within != string(c.input.Key):
	case !r.definition.isCurrent(c.result, c.input):
		*r.missing++
		return r.takeUnfinished(ctx, c)
	case r.wanted == inputsBegun:
		r.add(c.result, nil)
	case r.wanted == inputsAll:
		input := r.describe(c)
		input.Done = true
		r.add(c.result, input)
	}
	return nil
}

func (r *inputReader) describe(c candidate) *jobwire.Input {
	d := r.definition
	input := &jobwire.Input{Item: *session.ItemOf(new(taskOfObject(r.member, c.input))), Version: d.Version}
	if c.input.Source != nil {
		input.Source = session.ItemOf(new(taskOfObject(r.member, c.input.Source)))
	}

	input.Parts = &jobwire.Parts{}
	if c.result != nil && d.mayReuse(c.result) {
		input.Parts.Previous = string(c.result.Key)
	}
	if !r.hasNoSaves {
		input.Parts.Saved = savedPrefix(d.Name, c.input.Key)
		if c.input.InDirectory && !d.Rows { // see isBoundToCtime
			input.Parts.Saved += ctimeInKey(c.input.Changed)
		}
	}
	return input
}

func (r *inputReader) takeUnfinished(ctx context.Context, c candidate) error {
	d, input := r.definition, r.describe(c)
	partial, err := r.partialOf(c.input)
	if err == nil && d.judge(c, noRun) == verdictFailed {
		input.Failure, err = r.readFailure(ctx, c)
	}

	var saved []*bodies.Entry
	if err == nil && !r.hasNoSaves {
		saved, err = r.bucket.savedOf(ctx, d.Name, c.input.Key)
	}
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(saved, d.isOfVersion) {
		input.Parts.Saved = ""
	}

	isBegun := partial != nil || input.Failure != nil || *input.Parts != (jobwire.Parts{})
	if isBegun || r.wanted == inputsAll {
		r.add(partial, input)
	}
	return nil
}

func (r *inputReader) readFailure(ctx context.Context, c candidate) (*wire.JobFailure, error) {
	texts, err := r.bucket.readSmall(ctx, map[objects.Key]objects.Sum{c.failure.Key: c.failure.Sum})

	failure := &wire.JobFailure{}
	if json.Unmarshal(texts[c.failure.Key], failure) != nil {
		failure.Message = "the record of its failure cannot be read"
	}
	failure.Bucket, failure.Key = r.bucket.id, string(c.input.Key)
	return failure, err
}

// add takes a result, an input, or both.
func (r *inputReader) add(result *bodies.Entry, input *jobwire.Input) {
	r.page, r.inputs = append(r.page, result), append(r.inputs, input)
	if result == nil {
		return
	}

	r.mixture.add(result)
	if !result.HasBody {
		r.inline += result.Size
	}
}

func (r *inputReader) flush(ctx context.Context, pages chan<- []*jobwire.Message) error {
	results := slices.DeleteFunc(slices.Clone(r.page), func(result *bodies.Entry) bool { return result == nil })
	needsMeta := len(r.definition.Checkpointed) > 0 || r.definition.ReadsSource // for their labels, or their sources' stamps
	items, err := r.bucket.itemsOf(ctx, results, needsMeta)
	if err != nil {
		return err
	}

	messages := make([]*jobwire.Message, len(r.page))
	for i, input := range r.inputs {
		if r.page[i] != nil {
			messages[i], items = items[0], items[1:]
		} else {
			key := jobwire.ResultsFolder(r.definition.Name) + input.Key // the reader resumes after it
			messages[i] = &jobwire.Message{Op: jobwire.OpItem, Item: &jobwire.Item{Bucket: r.bucket.id, Key: key, Inline: true}}
		}
		messages[i].Input = input
	}

	pages <- messages
	r.page, r.inputs, r.inline = nil, nil, 0
	return nil
}
