package jobs

import (
	"context"
	"encoding/json"
	"strings"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/notes"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// Outcome is what a job has for one input: a result, a failure, or neither if the input is left.
type Outcome struct {
	Bucket  wire.FrameDBID   `json:"bucket"`
	Job     wire.JobName     `json:"job"`
	Input   objects.Info     `json:"input"`
	Result  *objects.Info    `json:"result,omitempty"`
	Failure *wire.JobFailure `json:"failure,omitempty"`
}

// OutcomesOf returns the outcome of each job that takes an object, and then those of the jobs that
// take these results. An instance that is not a bucket has none, and neither has a missing object.
//
// Errors: those of the bucket.
func (s *Service) OutcomesOf(ctx context.Context, id wire.FrameDBID, key objects.Key, scope Scope) ([]Outcome, error) {
	all := []Outcome{}
	if p, found := s.cfg.View().Persistent(id); !found || !p.Layout().IsBucket() {
		return all, nil
	}

	b := s.bucket(id)
	found, err := b.findAll(ctx, []objects.Key{key})
	object, exists := found[key]
	if !exists {
		return all, err
	}
	if err := b.addSources(ctx, []*bodies.Entry{&object}); err != nil {
		return nil, err
	}
	selections, err := b.selections(ctx, scope)
	if err != nil {
		return nil, err
	}

	// The key of a result is longer than that of its input, so this ends.
	for inputs := []*bodies.Entry{&object}; len(inputs) > 0; inputs = inputs[1:] {
		for _, sel := range selections {
			if !sel.unselected().takes(inputs[0]) {
				continue
			}

			p, err := sel.pairOf(ctx, inputs[0])
			if err != nil {
				return nil, err
			}
			outcomes, err := sel.outcomes(ctx, []pair{p})
			if err != nil {
				return nil, err
			}

			// What earlier runs have stored counts, even if the last one has left the object out.
			outcome := outcomes[0]
			if outcome.Result != nil || outcome.Failure != nil || sel.selects(p.input) {
				all = append(all, outcome)
			}
			if outcome.Result != nil {
				inputs = append(inputs, p.withSource())
			}
		}
	}
	return all, nil
}

// selections returns the selection of each job of the bucket, by name.
func (b bucket) selections(ctx context.Context, scope Scope) ([]selection, error) {
	names, err := b.jobNames(ctx)
	if err != nil {
		return nil, err
	}

	var all []selection
	for _, name := range names {
		stored, err := b.definition(ctx, name)
		if isVerdict(err) {
			continue // it is another program's object, or was just removed
		} else if err != nil {
			return nil, err
		}
		all = append(all, selection{bucket: b, definition: &stored.definition, scope: scope})
	}
	return all, nil
}

// unselected returns the selection without the patterns of the job's last run.
func (s selection) unselected() selection {
	s.definition = s.definition.selecting(wire.JobSelection{})
	return s
}

// takes is like selects, for any object of the bucket. A job on the whole bucket takes no results.
func (s selection) takes(object *bodies.Entry) bool {
	isResult := strings.HasPrefix(string(object.Key), jobwire.Root)
	return s.selects(object) && isResult == strings.HasPrefix(s.definition.Folder, jobwire.Root)
}

func (s selection) pairOf(ctx context.Context, input *bodies.Entry) (pair, error) {
	key := objects.Key(jobwire.ResultsFolder(s.definition.Name)) + input.Key
	found, err := s.bucket.findAll(ctx, []objects.Key{key})

	if result, exists := found[key]; exists {
		return pair{input, &result}, nil
	}
	return pair{input: input}, err
}

// outcomes returns one outcome for each pair.
func (s selection) outcomes(ctx context.Context, pairs []pair) ([]Outcome, error) {
	var all []Outcome
	sums, places := map[objects.Key]objects.Sum{}, map[objects.Key]int{} // by the key of a failure

	err := s.addFailures(ctx, pairs, func(c candidate) error {
		outcome := Outcome{Bucket: s.bucket.id, Job: s.definition.Name, Input: c.input.Info}
		switch s.definition.judge(c, noRun) {
		case verdictDone:
			outcome.Result = &c.result.Info
		case verdictFailed:
			outcome.Failure = &wire.JobFailure{Message: "the cause cannot be read", Time: c.failure.Modified}
			sums[c.failure.Key], places[c.failure.Key] = c.failure.Sum, len(all)
		}

		all = append(all, outcome)
		return nil
	})
	if err != nil {
		return nil, err
	}

	texts, err := s.bucket.readSmall(ctx, sums)
	for key, i := range places {
		failure := all[i].Failure
		json.Unmarshal(texts[key], failure) // after an error, the message above stays
		failure.Bucket, failure.Key = s.bucket.id, string(all[i].Input.Key)
	}
	return all, err
}

// Running is like List, but returns only the jobs that have workers. It lists nothing for the others.
func (s *Service) Running(ctx context.Context, bucket wire.FrameDBID, scope Scope) ([]wire.Job, error) {
	return s.list(ctx, bucket, scope, func(id ID) bool {
		active, _ := s.askCoordinator(ctx, notes.Note{Kind: notes.Inspect, Job: id, Scope: scope})
		return active != nil && active.Job.Workers > 0
	})
}
