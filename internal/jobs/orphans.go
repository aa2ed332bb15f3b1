package jobs

import (
	"context"
	"strings"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// beyondKeys sorts after each key, because no key has this byte.
const beyondKeys = "\xff"

// orphanFinder finds the results whose first inputs are gone. It rides on the listing of a reader, and looks only
// at the results which that would skip.
type orphanFinder struct {
	selection selection
	// isWanted makes selection.results yield them. It counts them in any case.
	isWanted bool
	count    *int64

	// steps has the job and those before it, the nearest first. inputs has a cursor for each.
	steps  []*definition
	inputs []cursor
	// next is the lowest key of a result that has not been passed.
	next string
}

func (s selection) newOrphanFinder(ctx context.Context, isWanted bool, count *int64) (*orphanFinder, error) {
	earlier, err := s.bucket.earlierSteps(ctx, s.definition)

	o := &orphanFinder{selection: s, isWanted: isWanted, count: count, steps: append([]*definition{s.definition}, earlier...)}
	o.next = jobwire.ResultsFolder(s.definition.Name) + s.from
	for _, step := range o.steps {
		o.inputs = append(o.inputs, cursor{bucket: s.bucket, prefix: step.Folder})
	}
	return o, err
}

// passUntil moves a cursor to the key of a present input's result. It calls f for each wanted orphan on the way,
// with a pair that has no input. o may be nil.
func (o *orphanFinder) passUntil(ctx context.Context, results *cursor, key string, f func(pair) error) error {
	for o != nil {
		result, err := results.seek(ctx, o.next)
		if result == nil || string(result.Key) >= key {
			o.next = key + "\x00"
			return err
		}
		o.next = after(result.Key)

		isOrphan, err := o.isOrphan(ctx, result)
		if isOrphan {
			*o.count++
		}
		if isOrphan && o.isWanted {
			err = f(pair{result: result})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// isOrphan reports whether a result would count if its first input were still there.
func (o *orphanFinder) isOrphan(ctx context.Context, result *bodies.Entry) (bool, error) {
	d := o.selection.definition
	name, isInFolder := strings.CutPrefix(string(result.Key), jobwire.ResultsFolder(d.Name)+d.Folder)
	if !isInFolder || !isSelected(d.JobSelection, name) || !o.selection.scope.Allows(result.Key) {
		return false, nil
	}

	for i, step := range o.steps {
		if !step.hasMade(result) {
			break
		}

		_, key, _ := jobwire.SplitResult(string(result.Key))
		input, err := o.inputs[i].find(ctx, key)
		if input == nil {
			return err == nil && !step.isLaterStep(), err
		}
		if !hasBasis(result, input) {
			break
		}
		result = input
	}
	return false, nil
}

// SelectAmong calls f with an item for each of the keys that would be an input if it existed, and then with an end.
// A reader asks that for the missing inputs that only its checkpoints know.
//
// Errors: those of Status, and f's; ErrInvalidArgument.
func (s *Service) SelectAmong(ctx context.Context, id ID, scope Scope, chosen wire.JobSelection, keys []string, f func(*jobwire.Message) error) error {
	if err := checkSelection(chosen); err != nil {
		return err
	}
	job, err := s.load(ctx, id)
	if err != nil {
		return err
	}

	var messages []*jobwire.Message
	sel := selection{definition: job.definition.selecting(chosen), scope: scope}
	for _, key := range keys {
		var input bodies.Entry
		input.Key = objects.Key(key)
		if sel.selects(&input) {
			messages = append(messages, &jobwire.Message{Op: jobwire.OpItem, Item: &jobwire.Item{Key: key}})
		}
	}
	return sendAll(append(messages, &jobwire.Message{Op: jobwire.OpEnd}), f)
}
