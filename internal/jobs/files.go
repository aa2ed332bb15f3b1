package jobs

import (
	"cmp"
	"context"
	"strings"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/glob"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/dirbucket"
)

// A job on a file or a pattern is the job on its directory, limited to some files. A worker has their pattern in its
// selection, and any other caller in its Scope.

// CheckFiles refuses a pattern that is invalid, or is not for a job on a directory.
//
// Errors: those of Status; ErrInvalidArgument or ErrConflict with Field "files".
func (s *Service) CheckFiles(ctx context.Context, id ID, files glob.Pattern) error {
	if files == "" {
		return nil
	}

	job, err := s.load(ctx, id)
	if err != nil {
		return err
	}
	return s.allowFiles(id, job.definition.selecting(wire.JobSelection{Files: string(files)}))
}

func (s *Service) allowFiles(id ID, d *definition) error {
	if d.Files == "" {
		return nil
	}
	if s.directoryLink(id.Bucket) == nil || jobwire.FirstKey(d.Folder) != dirbucket.Folder {
		return wire.InField("files", wire.Errorf(wire.CodeInvalidArgument, "it is for a job on a directory: select a bucket's objects with include"))
	}
	return checkSelection(d.JobSelection)
}

func (d *definition) files() glob.Pattern { return glob.Pattern(d.Files) }

func (s selection) files() glob.Pattern { return cmp.Or(s.scope.Files, s.definition.files()) }

// inputPrefix returns the text with which the keys of all inputs begin.
func (s selection) inputPrefix() string {
	prefix, _ := s.files().Prefix()
	return s.definition.Folder + prefix
}

// selectionFor returns the selection that counts for a caller. That of a run on other files says nothing about the caller's.
func selectionFor(files glob.Pattern, lastRun wire.JobSelection) wire.JobSelection {
	if files == "" || string(files) == lastRun.Files {
		return lastRun
	}
	if lastRun.Files == "" {
		lastRun.Files = string(files)
		return lastRun
	}
	return wire.JobSelection{Files: string(files)}
}

// loadFor is like load, for a caller that goes by the last run's selection.
func (s *Service) loadFor(ctx context.Context, id ID, scope Scope) (*storedJob, error) {
	job, err := s.load(ctx, id)
	if err == nil {
		job.definition.JobSelection = selectionFor(scope.Files, job.definition.JobSelection)
	}
	return job, err
}

// scanOfFiles asks for a scan of some files in a folder, or of all.
func scanOfFiles(folder string, files glob.Pattern) wire.ScanLinks {
	request := wire.ScanLinks{Folder: folder}
	if files != "" {
		request.Selection = &wire.JobSelection{Files: string(files)}
	}
	return request
}

// partsFilter returns a function that reports whether saved answers or a partial result lie within the scope. Saved
// answers are named by a hash. So call it before you delete the results, which have the names of files that are gone.
func (s selection) partsFilter(ctx context.Context) (func(*bodies.Entry) bool, error) {
	d, owners := s.definition, map[string]bool{}
	if s.scope.Files == "" || !d.Parts {
		return func(entry *bodies.Entry) bool { return s.scope.Allows(entry.Key) }, nil
	}

	prefix, isWhole := s.scope.Files.Prefix()
	if isWhole {
		owners[savedPrefix(d.Name, objects.Key(d.Folder+prefix))] = true
	}

	for _, folder := range []string{dirbucket.Folder, jobwire.ResultsFolder(d.Name) + d.Folder, jobwire.PartialFolder(d.Name) + d.Folder} {
		for entry, err := range s.bucket.objects(ctx, folder+prefix, "", nil) {
			if err != nil {
				return nil, err
			}
			if name := strings.TrimPrefix(string(entry.Key), folder); s.scope.Files.Match(name) {
				owners[savedPrefix(d.Name, objects.Key(d.Folder+name))] = true
			}
		}
	}
	return func(entry *bodies.Entry) bool { return owners[ownerOfParts(d.Name, entry.Key)] }, nil
}

// removeFiles deletes all that a job has for the scope's files. It reports whether anything remains for other files.
func (s selection) removeFiles(ctx context.Context, changed *wire.ChangedJob) (hasOthers bool, err error) {
	name := s.definition.Name
	isOwn, err := s.partsFilter(ctx)
	if err != nil {
		return false, err
	}
	if err := s.bucket.discardParts(ctx, name, isOwn); err != nil {
		return false, err
	}

	results := func(yield func(*bodies.Entry, error) bool) {
		for result, err := range s.bucket.objects(ctx, jobwire.ResultsFolder(name)+s.inputPrefix(), "", nil) {
			if (err != nil || s.scope.Allows(result.Key)) && !yield(result, err) {
				return
			}
		}
	}
	if changed.Results, err = s.bucket.deleteAll(ctx, results); err != nil {
		return false, err
	}

	failures := s.pickFromFailures(ctx, func(failure *storedFailure) *bodies.Entry { return failure.entry })
	if changed.Failures, err = s.bucket.deleteAll(ctx, failures); err != nil {
		return false, err
	}

	for _, folder := range append(partsFolders(name), jobwire.ResultsFolder(name), jobwire.FailuresFolder(name)) {
		if isEmpty, err := s.bucket.isEmpty(ctx, folder); err != nil || !isEmpty {
			return true, err
		}
	}
	return false, nil
}
