package jobs

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// A chain is a job, the job on its results, and so on. Each is a step, and the input of the first is the source.

// isLaterStep reports whether a job processes the results of another.
func (d *definition) isLaterStep() bool { return strings.HasPrefix(d.Folder, jobwire.Root) }

// earlierSteps returns the steps before a job, the nearest first. It ends at one that has been removed.
func (b bucket) earlierSteps(ctx context.Context, d *definition) (steps []*definition, err error) {
	for len(steps) < maxChain {
		name, _, isChained := jobwire.SplitResult(d.Folder)
		if !isChained {
			break
		}

		stored, err := b.definition(ctx, name)
		if isVerdict(err) {
			break
		} else if err != nil {
			return nil, err
		}

		d = &stored.definition
		steps = append(steps, d)
	}
	return steps, nil
}

// sourceFolder returns the folder that has the first inputs of a job's chain. For a first step, that is its own.
func (b bucket) sourceFolder(ctx context.Context, d *definition) (string, error) {
	steps, err := b.earlierSteps(ctx, d)
	if err != nil || len(steps) == 0 || steps[len(steps)-1].isLaterStep() {
		return d.Folder, err
	}

	// A step may take a part of the results before it.
	folder := jobwire.FirstKey(d.Folder)
	for _, step := range steps {
		if own := jobwire.FirstKey(step.Folder); len(own) > len(folder) {
			folder = own
		}
	}
	return folder, nil
}

// addSources gives those of the objects their Source that are results, unless it is gone.
func (b bucket) addSources(ctx context.Context, all []*bodies.Entry) error {
	sourceKey := func(object *bodies.Entry) objects.Key { return objects.Key(jobwire.FirstKey(string(object.Key))) }
	results := slices.DeleteFunc(slices.Clone(all), func(object *bodies.Entry) bool { return sourceKey(object) == object.Key })
	if len(results) == 0 {
		return nil
	}

	var keys []objects.Key
	for _, result := range results {
		keys = append(keys, sourceKey(result))
	}

	found, err := b.findAll(ctx, keys)
	for _, result := range results {
		if source, exists := found[sourceKey(result)]; exists {
			result.Source = &source
		}
	}
	return err
}

// lack counts the objects that have not reached a step, because an earlier one has no result for them.
type lack struct {
	left, failed int64
	// job is the first step that lacks any, and depth says how far back that is.
	job   wire.JobName
	depth int
}

func (l *lack) count(step selection, v verdict) {
	if v == verdictFailed {
		l.failed++
	} else {
		l.left++
	}

	if step.depth > l.depth {
		l.job, l.depth = step.definition.Name, step.depth
	}
}

func (l *lack) addTo(progress *wire.JobProgress) {
	progress.EarlierLeft += l.left
	progress.EarlierFailed += l.failed
	if progress.EarlierJob == "" {
		progress.EarlierJob = l.job
	}
}

// resultsAndLack is like results, for an earlier step. It counts what the last run of that has selected.
func (s selection) resultsAndLack(ctx context.Context, lastRun wire.JobSelection) entries {
	selected := s
	selected.definition = s.definition.selecting(lastRun)

	return func(yield func(*bodies.Entry, error) bool) {
		partialOf := s.partialFinder(ctx)
		err := s.walk(ctx, func(c candidate) (err error) {
			if v := s.definition.judge(c, noRun); v != verdictDone {
				if selected.selects(c.input) && !s.definition.isFor(c.result, c.input) {
					s.earlier.count(s, v)
				}
				c.result, err = partialOf(c.input)
			}

			if c.result != nil && !yield(c.withSource(), nil) {
				return errEnough
			}
			return err
		})

		if err != nil && err != errEnough {
			yield(nil, err)
		}
	}
}

// withSource returns the result as the input of a later step.
func (p pair) withSource() *bodies.Entry {
	p.result.Source = sourceOf(p)
	return p.result
}

// markReadsSource gives a job the format that older agents refuse, before its first result depends on a source.
func (b bucket) markReadsSource(ctx context.Context, name wire.JobName) error {
	for {
		stored, err := b.definition(ctx, name)
		if isVerdict(err) {
			return nil // the session learns that the job is gone
		} else if err != nil || stored.ReadsSource {
			return err
		}

		stored.ReadsSource = true
		stored.Format = stored.format()
		if err := b.swapDefinition(ctx, stored.definition, stored.name); !errors.Is(err, wire.ErrPrecondition) {
			return err
		}
	}
}
