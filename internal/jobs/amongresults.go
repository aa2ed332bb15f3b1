package jobs

import (
	"context"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// No job can take a user's object below results/, because its key reads as that of a result. So a job on the
// whole bucket refuses to start if it selects such an object, and counts those that arrive later as left out.

// checkNoneAmongResults refuses a job that would leave out a user's object. A bucket that does not answer passes.
func (s *Service) checkNoneAmongResults(sel selection) error {
	ctx, cancel := context.WithTimeout(s.ctx, memberTimeout)
	defer cancel()

	for object, err := range sel.usersAmongResults(ctx) {
		if err == nil && sel.selects(object) {
			return wire.InField("folder", wire.Errorf(wire.CodeConflict,
				"no job can process %q, because jobs store their results in %s: move your objects to another folder, or exclude %q",
				string(sel.bucket.id)+"/"+string(object.Key), jobwire.Root, jobwire.Root+"*"))
		}
	}
	return nil
}

// surveyResults counts the user's objects that a job on the whole bucket leaves out.
func (s selection) surveyResults(ctx context.Context) error {
	for object, err := range s.usersAmongResults(ctx) {
		switch {
		case err != nil:
			return err
		case s.selects(object):
			s.survey.noteAmongResults(string(object.Key))
		case s.matches(object, isAny):
			s.survey.note(string(object.Key), false)
		}
	}
	return nil
}

// usersAmongResults yields the objects below results/ that belong to no job, if the selection is on the whole bucket.
func (s selection) usersAmongResults(ctx context.Context) entries {
	return func(yield func(*bodies.Entry, error) bool) {
		if s.definition.Folder != "" {
			return
		}

		jobs, err := s.bucket.selections(ctx, s.scope)
		if err != nil {
			yield(nil, err)
			return
		}

		definitions, folders := map[string]bool{}, map[string]bool{}
		for _, job := range append(jobs, s) {
			name := job.definition.Name
			definitions[jobwire.DefinitionKey(name)] = true
			for _, folder := range jobwire.Folders(name) {
				folders[folder] = true
			}
		}

		folderOfJob := func(key string) string {
			name, _, _ := strings.Cut(strings.TrimPrefix(key, jobwire.Root), "/")
			if folder := jobwire.Root + name + "/"; folders[folder] && strings.HasPrefix(key, folder) {
				return folder
			}
			return ""
		}

		for object, err := range s.bucket.objects(ctx, jobwire.Root, "", folderOfJob) {
			if err == nil && (definitions[string(object.Key)] || s.isOfUnlistedJob(ctx, object)) {
				continue
			}
			if !yield(object, err) {
				return
			}
		}
	}
}

// isOfUnlistedJob recognizes the definition of a job that has just been created, and a result that has lost its own.
func (s selection) isOfUnlistedJob(ctx context.Context, object *bodies.Entry) bool {
	if object.User[metaInput] != "" && object.User[metaVersion] != "" {
		return true
	}

	name, isJSON := strings.CutSuffix(strings.TrimPrefix(string(object.Key), jobwire.Root), ".json")
	if !isJSON || wire.JobName(name).Validate() != nil {
		return false
	}

	// One that is gone or cannot be read says nothing against the job.
	_, err := s.bucket.definition(ctx, wire.JobName(name))
	return wire.CodeOf(err) != wire.CodeConflict
}
