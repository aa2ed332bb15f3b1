package jobs

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"strconv"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/schedule"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/keysource"
)

// The further metadata of a failure. Its content is a wire.JobFailure.
const (
	metaState    = "job-state"    // a schedule.State
	metaCrashes  = "job-crashes"  // a number
	metaRun      = "job-run"      // the run that has stored it, and does not try it again
	metaUnproven = "job-unproven" // present if schedule.Task.Unproven
	metaLasting  = "job-lasting"  // present if schedule.Cause.IsLasting
	metaSince    = "job-since"    // when the object has first failed in that run
	metaDue      = "job-due"      // when that run tries it again after all, if it follows its folder
)

// A job that follows its folder tries a failed object again after as long as that has been failing,
// within these bounds, and for retryPeriod.
const (
	minRetryPause, maxRetryPause = 30 * time.Second, 4 * time.Hour
	retryPeriod                  = 24 * time.Hour
)

// failurePage is how many failures are read together.
const failurePage = 200

func failureKey(name wire.JobName, input objects.Key) objects.Key {
	folder, hash := jobwire.FailuresFolder(name), objects.SumOf([]byte(input)).String()

	source, hasSource := keysource.Of(input)
	if !hasSource {
		return objects.Key(folder + hash)
	}

	key := objects.Key(folder + source + "/" + hash)
	if key.Validate() != nil {
		key = objects.Key(folder + "-/" + hash) // no source has this name, so only a token for all sources reads it
	}
	return key
}

func stateOf(failure *bodies.Entry) schedule.State { return schedule.State(failure.User[metaState]) }

func crashesOf(failure *bodies.Entry) int {
	n, _ := strconv.Atoi(failure.User[metaCrashes])
	return n
}

// timeOf returns the zero time if the metadata has none.
func timeOf(failure *bodies.Entry, name string) time.Time {
	t, _ := time.Parse(time.RFC3339, failure.User[name])
	return t
}

func isDueAgain(failure *bodies.Entry, now time.Time) bool {
	due := timeOf(failure, metaDue)
	return !due.IsZero() && !now.Before(due)
}

// planRetry adds the time of the next attempts to the metadata of a failure, if there will be any.
func planRetry(user map[string]string, r schedule.Record, now time.Time) {
	since := r.Task.FailingSince
	if since.IsZero() {
		since = now
	}

	age := now.Sub(since)
	if r.State == schedule.Failed && !r.Cause.IsFinal && age < retryPeriod {
		user[metaSince] = since.Format(time.RFC3339)
		user[metaDue] = now.Add(min(max(age, minRetryPause), maxRetryPause)).Format(time.RFC3339)
	}
}

// writeRecord stores or deletes the failure of an object.
func (b bucket) writeRecord(ctx context.Context, d *definition, run string, r schedule.Record) error {
	key := failureKey(d.Name, r.Task.Key)
	if r.State == schedule.Cleared {
		return ignore(b.store().Delete(ctx, key, objects.Condition{}), wire.ErrNotFound)
	}

	keys, partial := []objects.Key{key}, partialKey(d.Name, r.Task.Key)
	isDamagedFile := r.Cause.IsLasting && r.Task.InDirectory
	if isDamagedFile {
		keys = append(keys, partial)
	}

	found, err := b.findAll(ctx, keys)
	if err != nil {
		return err
	}

	failure := wire.JobFailure{
		Bucket: b.id, Key: string(r.Task.Key), Message: r.Cause.Message, Traceback: r.Cause.Traceback, Node: r.Cause.Node,
		Time: time.Now().UTC().Truncate(time.Millisecond), Crashes: r.Task.Crashes,
	}
	user := map[string]string{
		metaInput: r.Task.Sum.String(), metaVersion: d.Version,
		metaState: string(r.State), metaCrashes: strconv.Itoa(r.Task.Crashes), metaRun: run,
	}
	if r.State == schedule.Provisional && r.Task.Unproven {
		user[metaUnproven] = "true"
	}
	if r.Cause.IsLasting {
		user[metaLasting] = "true"
	}
	if isDamagedFile {
		user[metaInputBytes] = recordOfDamaged(&r.Task, found[partial]).String()
	}
	d.noteRowOptions(user)
	noteParts(user, r.Task.Parts)
	planRetry(user, r, failure.Time)
	opts := bodies.SwapOptions{PutOptions: objects.PutOptions{Expires: r.Task.Expires}, Old: found[key].Name}
	return b.swapFailure(ctx, key, failure, user, opts)
}

// recordOfDamaged describes a linked file with a lasting failure, because a repair may keep its stamp. It takes the
// checksum from the partial result, if there is one. Without a checksum, any other ctime counts as other bytes.
func recordOfDamaged(t *schedule.Task, partial bodies.Entry) fileRecord {
	r, hasRecord := inputBasis().record(&partial)
	if hasRecord && partial.User[metaInput] == t.Sum.String() && r.changed == t.Changed {
		return r
	}
	return fileRecord{size: t.Size, changed: t.Changed}
}

// swapFailure leaves it at another writer's failure, if there is a newer one.
func (b bucket) swapFailure(ctx context.Context, key objects.Key, failure wire.JobFailure, user map[string]string, opts bodies.SwapOptions) error {
	text, err := json.Marshal(failure)
	if err != nil {
		return err
	}

	opts.ContentType, opts.User = "application/json", user
	return ignore(b.swap(ctx, key, bytes.NewReader(append(text, '\n')), opts), wire.ErrPrecondition)
}

func ignore(err, harmless error) error {
	if errors.Is(err, harmless) {
		return nil
	}
	return err
}

// storedFailure is a failure with the object that it concerns.
type storedFailure struct {
	wire.JobFailure
	entry  *bodies.Entry
	input  *bodies.Entry // nil if it is gone
	result bodies.Entry  // the zero value if there is none
	// isCurrent is true if the failure is why the input has no result.
	isCurrent bool
}

// isFinal reports whether the failure counts as one. Other objects count as left.
func (f *storedFailure) isFinal() bool { return f.isCurrent && f.hasFinalState() }

func (f *storedFailure) hasFinalState() bool {
	return stateOf(f.entry) == schedule.Failed || stateOf(f.entry) == schedule.Killer
}

// failures calls f for each stored failure that the scope allows, until f returns an error.
func (s selection) failures(ctx context.Context, f func(*storedFailure) error) error {
	for from := ""; ; {
		page, err := s.bucket.list(ctx, jobwire.FailuresFolder(s.definition.Name), from, failurePage)
		if err != nil || len(page) == 0 {
			return err
		}

		failures, err := s.readFailures(ctx, page)
		if err != nil {
			return err
		}
		for _, failure := range failures {
			if err := f(failure); err != nil {
				return err
			}
		}
		from = after(page[len(page)-1].Key)
	}
}

// readFailures leaves out what is not a failure of this job.
func (s selection) readFailures(ctx context.Context, page []bodies.Entry) ([]*storedFailure, error) {
	sums := map[objects.Key]objects.Sum{}
	for _, entry := range page {
		sums[entry.Key] = entry.Sum
	}
	texts, err := s.bucket.readSmall(ctx, sums)
	if err != nil {
		return nil, err
	}

	var failures []*storedFailure
	var related []objects.Key
	results := objects.Key(jobwire.ResultsFolder(s.definition.Name))
	for i, entry := range page {
		failure := &storedFailure{entry: &page[i]}
		if json.Unmarshal(texts[entry.Key], &failure.JobFailure) != nil {
			continue
		}

		if key := objects.Key(failure.Key); failureKey(s.definition.Name, key) == entry.Key && s.scope.Allows(key) {
			failure.Bucket = s.bucket.id // it may have been restored into another
			failures = append(failures, failure)
			related = append(related, key, results+key)
		}
	}

	found, err := s.findWithPartials(ctx, related)
	if err != nil {
		return nil, err
	}

	var inputs []*bodies.Entry
	for _, failure := range failures {
		if input, exists := found[objects.Key(failure.Key)]; exists {
			failure.input, failure.result = &input, found[results+input.Key]
			inputs = append(inputs, &input)
		}
	}

	err = s.bucket.addSources(ctx, inputs)
	for _, failure := range failures {
		if input := failure.input; input != nil {
			failure.isCurrent = s.selects(input) && s.definition.isCurrent(failure.entry, input) && !s.definition.isCurrent(&failure.result, input)
		}
	}
	return failures, err
}

// forgive makes a failure provisional, and forgets its crashes.
func (b bucket) forgive(ctx context.Context, failure *storedFailure) error {
	user := maps.Clone(failure.entry.User)
	user[metaState], user[metaCrashes] = string(schedule.Provisional), "0"
	delete(user, metaUnproven)
	delete(user, metaLasting)

	content := failure.JobFailure
	content.Crashes = 0
	opts := bodies.SwapOptions{PutOptions: objects.PutOptions{Expires: failure.entry.Expires}, Old: failure.entry.Name}
	return b.swapFailure(ctx, failure.entry.Key, content, user, opts)
}
