package jobs

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/functions"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

const (
	// definitionFormat tells a definition from another program's JSON.
	definitionFormat = "framedb-job-1"
	// framesFormat is that of a job with Frames. An older agent refuses it, and so prunes nothing that must stay.
	framesFormat = "framedb-job-2"
	// format8 is that of a job which only agents of data format 8 understand, such as one with a kind.
	format8 = "framedb-job-3"
	// format10 is the same for data format 10.
	format10 = "framedb-job-4"
	// maxFormer is how many superseded versions a definition remembers.
	maxFormer = 500
)

// definition is the content of results/NAME.json.
type definition struct {
	Format string       `json:"format"`
	Name   wire.JobName `json:"name"`
	Folder string       `json:"folder"`
	// JobSelection is that of the last run. Of what is stored, only the status applies it.
	wire.JobSelection
	Version string `json:"version"`
	// Shard is a worker's. It is never stored, so the status counts all shards.
	Shard jobwire.Shard `json:"shard,omitzero"`
	// Fingerprint is that of the function with which the version has begun, or empty.
	Fingerprint string `json:"fingerprint,omitempty"`
	// Functions has what a warning needs to name the difference between two functions.
	Functions functions.History `json:"functions,omitempty"`
	// Checkpointed has the versions whose workers have had a checkpoint directory.
	Checkpointed []string `json:"checkpointed,omitempty"`
	// Stopped says why the last run has stopped a worker as broken. The next run clears it.
	Stopped string `json:"stopped,omitempty"`
	// Former has the superseded versions, the oldest first.
	Former []string `json:"former,omitempty"`
	// Frames is nil for all versions of a job, or for none. FormerFrames has those of the superseded versions.
	Frames       *jobwire.Frames            `json:"frames,omitempty"`
	FormerFrames map[string]*jobwire.Frames `json:"former_frames,omitempty"`
	// Rows holds for all versions, or for none. Parts is true from the first worker on that may save parts.
	Rows  bool `json:"rows,omitempty"`
	Parts bool `json:"parts,omitempty"`
	// RowOptions is a hash of those of the last run, or empty. Unlike the version, it does not concern saved answers.
	RowOptions string `json:"row_options,omitempty"`
	// ReadsSource is true once a result depends on the first input of the job's chain.
	ReadsSource bool `json:"reads_source,omitempty"`
}

// A version appears in commands that errors suggest, so it needs no quotes.
var versionPattern = regexp.MustCompile(`^[A-Za-z0-9][-A-Za-z0-9_.+:/@=]{0,99}$`)

func checkVersion(version string) error {
	if !versionPattern.MatchString(version) {
		return wire.InField("version", wire.Errorf(wire.CodeInvalidArgument,
			"%.120q is not allowed: give up to 100 letters, digits and - _ . + : / @ =, starting with a letter or digit", version))
	}
	return nil
}

// definitionOf checks what a worker asks for.
func definitionOf(name wire.JobName, hello *jobwire.Hello) (definition, error) {
	d := definition{Format: definitionFormat, Name: name, Folder: hello.Folder, JobSelection: hello.JobSelection}
	d.Version = cmp.Or(hello.Version, jobwire.DefaultVersion)
	d.Rows = hello.Rows
	if hello.RowOptions != "" {
		d.RowOptions = objects.SumOf([]byte(hello.RowOptions)).String()
	}
	if d.Folder != "" && !strings.HasSuffix(d.Folder, "/") {
		d.Folder += "/"
	}

	if err := objects.Key(d.Folder + "x").Validate(); err != nil {
		return d, wire.InField("folder", wire.Errorf(wire.CodeInvalidArgument, "%.300q cannot begin a key: give a folder such as docs/", d.Folder))
	}
	if parent, _, isResult := jobwire.SplitResult(d.Folder); strings.HasPrefix(d.Folder, jobwire.Root) && (!isResult || parent == name) {
		return d, wire.InField("folder", wire.Errorf(wire.CodeInvalidArgument,
			"%q is where jobs store their results: give a folder outside it, or the results of another job, such as results/NAME/", d.Folder))
	}

	if err := checkSelection(d.JobSelection); err != nil {
		return d, err
	}
	if err := d.setFrames(hello); err != nil {
		return d, err
	}
	d.Fingerprint = hello.Fingerprint
	return d, checkVersion(d.Version)
}

// isSameWork reports whether the workers of both definitions do the same.
func (d *definition) isSameWork(other *definition) bool {
	return d.Folder == other.Folder && d.Version == other.Version && isSameFrames(d.Frames, other.Frames) && d.Rows == other.Rows &&
		d.RowOptions == other.RowOptions && selectionKey(d.JobSelection) == selectionKey(other.JobSelection)
}

// selecting returns a copy with another selection.
func (d definition) selecting(s wire.JobSelection) *definition {
	d.JobSelection = s
	return &d
}

// withVersion returns the definition after a change of its version.
func (d definition) withVersion(version string) definition {
	if version != d.Version {
		d.Former = append(slices.DeleteFunc(slices.Clone(d.Former), func(v string) bool { return v == version }), d.Version)
		d.Former = d.Former[max(len(d.Former)-maxFormer, 0):]
		d.takeFramesOf(version)
		d.Version, d.Fingerprint = version, ""
	}
	return d
}

// storedDefinition is a definition with the version of its object.
type storedDefinition struct {
	definition
	name bodies.Name
}

// definition reads a job's definition.
//
// Errors: ErrNotFound with Field "name"; ErrConflict if the object is something else.
func (b bucket) definition(ctx context.Context, name wire.JobName) (d storedDefinition, err error) {
	key := objects.Key(jobwire.DefinitionKey(name))

	// The version comes first. If the object changes in between, a swap fails.
	found, err := b.findAll(ctx, []objects.Key{key})
	if err != nil {
		return d, err
	}
	entry, exists := found[key]
	if !exists {
		return d, errUnknownJob(ID{Bucket: b.id, Name: name})
	}
	d.name = entry.Name

	text, _, err := b.store().ReadAll(ctx, key, bodies.MaxInline)
	switch {
	case errors.Is(err, wire.ErrNotFound):
		return d, errUnknownJob(ID{Bucket: b.id, Name: name})
	case err != nil && !errors.Is(err, wire.ErrTooLarge):
		return d, err
	case json.Unmarshal(text, &d.definition) != nil || d.Format != d.format() || d.Name != name:
		return d, wire.InField("name", wire.Errorf(wire.CodeConflict, "%s/%s is not the definition of this job: give the job another name, or move that object", b.id, key))
	}
	return d, nil
}

func errUnknownJob(id ID) error {
	return wire.InField("name", wire.Errorf(wire.CodeNotFound, "bucket %s has no job %q: framedb job list shows the jobs", id.Bucket, id.Name))
}

func isUnknownJob(err error) bool {
	return errors.Is(err, wire.ErrNotFound) && wire.AsError(err).Field == "name"
}

// errSuperseded is what the workers of a former version get.
func errSuperseded(id ID, version, current string) error {
	return wire.InField("version", wire.Errorf(wire.CodeConflict,
		"job %s now has the version %s, which has superseded %s: start this program with that version, or go back with framedb job retry %s --version %[3]s",
		id.Name, current, version, id))
}

func (b bucket) swapDefinition(ctx context.Context, d definition, old bodies.Name) error {
	d.Format = d.format() // it follows the last run's selection
	text, err := json.MarshalIndent(d.withoutShard(), "", "  ")
	if err != nil {
		return err
	}

	opts := bodies.SwapOptions{PutOptions: objects.PutOptions{ContentType: "application/json"}, Old: old}
	return b.swap(ctx, objects.Key(jobwire.DefinitionKey(d.Name)), bytes.NewReader(append(text, '\n')), opts)
}

// claim makes wanted the job's definition in this bucket, and returns what is stored then.
//
// Errors: ErrConflict if the name is in use, or the version is superseded.
func (b bucket) claim(ctx context.Context, id ID, wanted definition) (definition, error) {
	for {
		stored, err := b.definition(ctx, id.Name)
		next := stored.withVersion(wanted.Version)
		next.JobSelection, next.Frames, next.RowOptions = wanted.JobSelection, wanted.Frames, wanted.RowOptions
		next.Shard = wanted.Shard
		next.Parts = next.Parts || wanted.Parts
		next.addCheckpoints(&wanted)
		next.Format = next.format()
		next.Stopped = ""

		switch {
		case isUnknownJob(err):
			next, err = wanted, b.checkUnused(ctx, id.Name)
		case err == nil:
			err = stored.refuses(id, &wanted)
		}
		if err == nil {
			next.Fingerprint, err = b.fingerprintAfter(ctx, &next, wanted.Fingerprint)
		}

		hasMarks := stored.Parts == next.Parts && slices.Equal(stored.Checkpointed, next.Checkpointed)
		if err != nil || (stored.isSameWork(&next) && hasMarks && stored.Fingerprint == next.Fingerprint && stored.Stopped == "") {
			return next, err
		}

		err = b.swapDefinition(ctx, next, stored.name)
		if !errors.Is(err, wire.ErrPrecondition) {
			return next, err
		}
	}
}

// refuses returns why a worker with another definition may not take the job over, or nil.
func (d *definition) refuses(id ID, wanted *definition) error {
	switch {
	case d.Folder != wanted.Folder:
		return wire.InField("name", wire.Errorf(wire.CodeConflict,
			"job %s processes the folder %q, not %q: give this job another name, or delete the other and all its results with framedb job remove %s", id.Name, d.Folder, wanted.Folder, id))
	case slices.Contains(d.Former, wanted.Version):
		return errSuperseded(id, wanted.Version, d.Version)
	}
	return cmp.Or(d.refusesFrames(id, wanted), d.refusesRows(id, wanted))
}

// checkUnused refuses a new job whose folders somebody else has filled. It accepts results without a
// definition, which is what the rebuild of a bucket leaves of a job.
func (b bucket) checkUnused(ctx context.Context, name wire.JobName) error {
	for _, folder := range []string{jobwire.ResultsFolder(name), jobwire.FailuresFolder(name)} {
		isEmpty, err := b.isEmpty(ctx, folder)
		if err != nil {
			return err
		}
		if isEmpty {
			continue
		}

		for entry, err := range b.objects(ctx, folder, "", nil) {
			if err != nil {
				return err
			}
			if entry.User[metaInput] != "" && entry.User[metaVersion] != "" {
				continue
			}

			// Another coordinator may have created the job just now.
			if _, err := b.definition(ctx, name); err == nil {
				return wire.Errorf(wire.CodeUnavailable, "job %s is just being created", name)
			}
			return wire.InField("name", wire.Errorf(wire.CodeConflict,
				"%s/%s has objects that no job has stored: give the job another name, or move them", b.id, folder))
		}
	}
	return nil
}

// confirm returns the stored definition if its version is still that of wanted.
func (b bucket) confirm(ctx context.Context, id ID, wanted definition) (definition, error) {
	stored, err := b.definition(ctx, id.Name)

	switch {
	case isUnknownJob(err):
		return wanted, wire.InField("name", wire.Errorf(wire.CodeNotFound, "job %s was removed while this worker ran", id.Name))
	case err != nil:
		return wanted, err
	case stored.Version != wanted.Version:
		return wanted, errSuperseded(id, wanted.Version, stored.Version)
	case stored.RowOptions != wanted.RowOptions:
		return wanted, wire.InField("rows", wire.Errorf(wire.CodeConflict,
			"a later run of job %s reads its tables with other options: give all workers the same, or use two job names", id.Name))
	}

	wanted.Former, wanted.FormerFrames = stored.Former, stored.FormerFrames
	return wanted, stored.refuses(id, &wanted)
}
