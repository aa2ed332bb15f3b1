package jobs

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/schedule"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/keysource"
)

// The workers of a job with Parts call their function for each row or frame of an object. The agent keeps what they
// save, and reads only which functions it names. jobwire/parts.go has the keys.

// savedIDLength is the greatest length of what follows savedPrefix in a key.
const savedIDLength = 36

func savedPrefix(name wire.JobName, input objects.Key) string {
	folder, hash := jobwire.SavedFolder(name), objects.SumOf([]byte(input)).String()+"/"

	source, hasSource := keysource.Of(input)
	if !hasSource {
		return folder + hash
	}

	prefix := folder + source + "/" + hash
	if objects.Key(prefix+strings.Repeat("0", savedIDLength)).Validate() != nil {
		return folder + "-/" + hash // as in failureKey
	}
	return prefix
}

func partialKey(name wire.JobName, input objects.Key) objects.Key {
	return objects.Key(jobwire.PartialFolder(name)) + input
}

func mayHavePartial(name wire.JobName, input objects.Key) bool {
	return len(partialKey(name, input)) <= objects.MaxKey
}

// partsFolders returns the folders with partial results and with saved answers.
func partsFolders(name wire.JobName) []string {
	return []string{jobwire.PartialFolder(name), jobwire.SavedFolder(name)}
}

// longestFolder returns the longest text that must fit before the key of an input. A job on frames does without
// a partial result whose key would be too long, because data format 7 has accepted such inputs.
func (d *definition) longestFolder() string {
	if d.Rows {
		return jobwire.PartialFolder(d.Name)
	}
	return jobwire.ResultsFolder(d.Name)
}

// mayReuse reports whether an outdated result has answers that hold for the rows that have not changed.
func (d *definition) mayReuse(result *bodies.Entry) bool {
	return d.Rows && !result.Damaged && result.User[metaVersion] == d.Version
}

// refusesRows is the part of refuses that compares the option rows.
func (d *definition) refusesRows(id ID, wanted *definition) error {
	if d.Rows == wanted.Rows {
		return nil
	}

	stored, given := "rows=True", "does not"
	if wanted.Rows {
		stored, given = "no rows=True", "has it"
	}
	return wire.InField("name", wire.Errorf(wire.CodeConflict,
		"job %s has %s, and this worker %s: give the same, or give this job another name", id.Name, stored, given))
}

// discardParts deletes the saved answers and the partial results of a job for which isDoomed is true.
func (b bucket) discardParts(ctx context.Context, name wire.JobName, isDoomed func(*bodies.Entry) bool) error {
	return b.discardIn(ctx, partsFolders(name), isDoomed)
}

func (b bucket) discardIn(ctx context.Context, folders []string, isDoomed func(*bodies.Entry) bool) error {
	for _, folder := range folders {
		doomed := func(yield func(*bodies.Entry, error) bool) {
			for entry, err := range b.objects(ctx, folder, "", nil) {
				if (err != nil || isDoomed(entry)) && !yield(entry, err) {
					return
				}
			}
		}

		if _, err := b.deleteAll(ctx, doomed); err != nil {
			return err
		}
	}
	return nil
}

// discardFormerParts follows a change of the version. The partial results for a recording stay, as its results do,
// because their video may be gone.
func (b bucket) discardFormerParts(ctx context.Context, d *definition) error {
	if !d.Parts || len(d.Former) == 0 {
		return nil
	}

	return b.discardIn(ctx, []string{jobwire.PartialFolder(d.Name)}, func(entry *bodies.Entry) bool {
		return entry.User[metaVersion] != d.Version && !d.isPartialOfRecording(entry)
	})
}

func (d *definition) isPartialOfRecording(entry *bodies.Entry) bool {
	return d.isOnRecordings() && strings.HasPrefix(string(entry.Key), jobwire.PartialFolder(d.Name))
}

// pruneParts deletes the parts that the present work does not need: those of inputs that are gone or done, and those of other
// versions. Without force, it keeps those of linked files. The saved rows of a table that is done stay, because
// only they say which row has which answer after a change of its columns.
func (s selection) pruneParts(ctx context.Context, force bool, isOwn func(*bodies.Entry) bool) error {
	d := s.definition
	if !d.Parts {
		return nil
	}

	owners, err := s.ownersOfParts(ctx)
	if err != nil {
		return err
	}

	return s.bucket.discardParts(ctx, d.Name, func(entry *bodies.Entry) bool {
		owner, isKnown := owners[ownerOfParts(d.Name, entry.Key)]

		switch {
		case !isKnown || !isOwn(entry):
			return false
		case owner.input != nil:
			hasRows := d.Rows && strings.HasPrefix(string(entry.Key), jobwire.SavedFolder(d.Name))
			return (d.isCurrent(owner.result, owner.input) && !hasRows) || entry.User[metaVersion] != d.Version
		}
		return !d.isPartialOfRecording(entry) && (force || entry.User[metaLinked] == "")
	})
}

// ownersOfParts returns the inputs that have parts, by their savedPrefix. Those that are gone have an empty pair.
// Saved answers are named by a hash, so only a walk over the inputs can tell whose they are.
func (s selection) ownersOfParts(ctx context.Context) (map[string]pair, error) {
	name, owners := s.definition.Name, map[string]pair{}
	for _, folder := range partsFolders(name) {
		for entry, err := range s.bucket.objects(ctx, folder, "", nil) {
			if err != nil {
				return nil, err
			}
			owners[ownerOfParts(name, entry.Key)] = pair{}
		}
	}
	if len(owners) == 0 {
		return nil, nil
	}

	return owners, s.pairs(ctx, func(p pair) error {
		prefix := savedPrefix(name, p.input.Key)
		if _, hasParts := owners[prefix]; hasParts {
			owners[prefix] = p
		}
		return nil
	})
}

// ownerOfParts returns the savedPrefix of the input to which saved answers or a partial result belong.
func ownerOfParts(name wire.JobName, key objects.Key) string {
	if _, input, isPartial := jobwire.SplitPartial(string(key)); isPartial {
		return savedPrefix(name, objects.Key(input))
	}
	return string(key[:strings.LastIndexByte(string(key), '/')+1])
}

// partialFinder returns a function that gives the partial result for an input's present content, or nil. It takes
// the inputs in the order of their keys. It finds none unless the selection asks for them.
func (s selection) partialFinder(ctx context.Context) func(input *bodies.Entry) (*bodies.Entry, error) {
	d := s.definition
	partials := cursor{bucket: s.bucket, prefix: jobwire.PartialFolder(d.Name)}

	return func(input *bodies.Entry) (*bodies.Entry, error) {
		if !s.withPartial || !d.Parts {
			return nil, nil
		}

		partial, err := partials.find(ctx, string(partialKey(d.Name, input.Key)))
		if err == nil {
			err = s.compareAlone(ctx, partial, input)
		}
		if err != nil || !d.isFor(partial, input) {
			return nil, err
		}
		if s.depth > 0 {
			return asInput(*partial), nil
		}
		return partial, nil
	}
}

// asInput returns a partial result as the input of a later step. It has the key of the whole result, so that the
// step finds its answers again once that exists.
func asInput(partial bodies.Entry) *bodies.Entry {
	name, input, _ := jobwire.SplitPartial(string(partial.Key))
	partial.Key = objects.Key(jobwire.ResultsFolder(name) + input)

	user := map[string]string{jobwire.MetaPartial: "true"}
	maps.Copy(user, partial.User)
	partial.User = user
	return &partial
}

// storedKey returns where the bytes of a task are.
func storedKey(t *schedule.Task) objects.Key {
	if name, input, isResult := jobwire.SplitResult(string(t.Key)); isResult && t.User[jobwire.MetaPartial] != "" {
		return partialKey(name, objects.Key(input))
	}
	return t.Key
}

// findPartialInputs returns the partial results that stand for those of the keys which are results, as asInput does.
func (b bucket) findPartialInputs(ctx context.Context, keys []objects.Key) (map[objects.Key]bodies.Entry, error) {
	var partials []objects.Key
	for _, key := range keys {
		if name, input, isResult := jobwire.SplitResult(string(key)); isResult {
			partials = append(partials, partialKey(name, objects.Key(input)))
		}
	}
	if partials == nil {
		return nil, nil
	}

	found, err := b.findAll(ctx, partials)
	inputs := map[objects.Key]bodies.Entry{}
	for _, partial := range found {
		input := asInput(partial)
		inputs[input.Key] = *input
	}
	return inputs, err
}

// findWithPartials is like findAll. For a job on rows, the partial results of the step before count as its inputs.
func (s selection) findWithPartials(ctx context.Context, keys []objects.Key) (map[objects.Key]bodies.Entry, error) {
	found, err := s.bucket.findAll(ctx, keys)
	if err != nil || !s.definition.Rows || !s.definition.isLaterStep() {
		return found, err
	}

	inputs := slices.DeleteFunc(slices.Clone(keys), func(key objects.Key) bool { return !strings.HasPrefix(string(key), s.definition.Folder) })
	partials, err := s.bucket.findPartialInputs(ctx, inputs)
	maps.Copy(found, partials)
	return found, err
}

// withPartials merges whole and partial results in the order of their inputs. An input that has both gets the whole one.
func withPartials(whole, partials entries) entries {
	inputOf := func(result *bodies.Entry) string {
		_, input, _ := strings.Cut(strings.TrimPrefix(string(result.Key), jobwire.Root), "/")
		return input
	}

	return func(yield func(*bodies.Entry, error) bool) {
		next, stop := iter.Pull2(partials)
		defer stop()
		partial, partialErr, hasPartial := next()

		for result, err := range whole {
			for err == nil && hasPartial && partialErr == nil && inputOf(partial) <= inputOf(result) {
				if inputOf(partial) < inputOf(result) && !yield(partial, nil) {
					return
				}
				partial, partialErr, hasPartial = next()
			}

			if err = cmp.Or(err, partialErr); !yield(result, err) || err != nil {
				return
			}
		}

		for hasPartial && yield(partial, partialErr) {
			partial, partialErr, hasPartial = next()
		}
	}
}
