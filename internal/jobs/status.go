package jobs

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/notes"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/lib/personal"
)

// storedJob is a job as its buckets have it.
type storedJob struct {
	ID
	// definition is the newest of those in the buckets.
	definition definition
	// lastRun is the stored selection, which loadAll takes out of the definition.
	lastRun     wire.JobSelection
	members     []*wire.PersistentInstance // those that answer
	unreachable []wire.FrameDBID
	// cause is why the first of those does not answer.
	cause error
}

// load reads a job's definition from all its buckets.
//
// Errors: those of Members, ErrNotFound, ErrConflict, and that of a bucket if none has the job.
func (s *Service) load(ctx context.Context, id ID) (*storedJob, error) {
	members, err := s.Members(id.Bucket)
	if err != nil {
		return nil, err
	}
	return s.loadFrom(ctx, id, members)
}

func (s *Service) loadFrom(ctx context.Context, id ID, members []*wire.PersistentInstance) (*storedJob, error) {
	found, errs := make([]storedDefinition, len(members)), make([]error, len(members))
	eachMember(ctx, members, func(ctx context.Context, i int) {
		found[i], errs[i] = s.bucket(members[i].ID).definition(ctx, id.Name)
	})

	job := &storedJob{ID: id}
	for i, member := range members {
		switch err := errs[i]; {
		case err == nil:
			if job.definition.Format == "" || slices.Contains(found[i].Former, job.definition.Version) {
				job.definition = found[i].definition
			}
		case isUnknownJob(err): // it has not been listed yet
		case isVerdict(err):
			return nil, err
		default:
			job.unreachable, job.cause = append(job.unreachable, member.ID), cmp.Or(job.cause, err)
			continue
		}
		job.members = append(job.members, member)
	}

	if job.definition.Format == "" {
		return nil, cmp.Or(job.cause, errUnknownJob(id))
	}
	return job, nil
}

// CheckFolder refuses a caller that takes a job for one on another folder.
//
// Errors: those of Status; ErrConflict with Field "folder".
func (s *Service) CheckFolder(ctx context.Context, id ID, folder string) error {
	job, err := s.load(ctx, id)
	if err != nil {
		return err
	}

	if s.isNamedBy(id, &job.definition, folder) {
		return nil
	}
	if stored := job.definition.Folder; strings.TrimSuffix(stored, "/") != strings.TrimSuffix(folder, "/") {
		return wire.InField("folder", wire.Errorf(wire.CodeConflict,
			"job %s processes the folder %q, not %.300q: give that folder, or another name", id.Name, stored, folder))
	}
	return nil
}

// eachMember calls f for all buckets at once, for something that is quick.
func eachMember(ctx context.Context, members []*wire.PersistentInstance, f func(ctx context.Context, i int)) {
	if len(members) == 1 {
		f(ctx, 0)
		return
	}

	ctx, cancel := context.WithTimeout(ctx, memberTimeout)
	defer cancel()

	var all sync.WaitGroup
	for i := range members {
		all.Go(func() { f(ctx, i) })
	}
	all.Wait()
}

// incomplete returns an error if a bucket does not answer. what says what follows from that.
func (j *storedJob) incomplete(what string) error {
	if j.cause == nil {
		return nil
	}
	return wire.Errorf(wire.CodeUnavailable, "%s, because the buckets %v do not answer: %s", what, j.unreachable, wire.AsError(j.cause).Message)
}

func (s *Service) selectionOf(j *storedJob, member *wire.PersistentInstance, scope Scope) selection {
	return selection{bucket: s.bucket(member.ID), definition: &j.definition, scope: scope}
}

// Status returns the state of a job, with its objects in work and its first failures. Unless the job
// is running, that costs a listing of its inputs and results.
//
// Errors: those of Members; ErrNotFound with Field "name"; those of the bucket.
func (s *Service) Status(ctx context.Context, id ID, scope Scope) (wire.Job, error) {
	stored, err := s.loadFor(ctx, id, scope)
	if err != nil {
		return wire.Job{}, err
	}

	job, err := s.summarize(ctx, stored, scope)
	if err == nil && job.Failed > 0 {
		job.Failures = s.firstFailures(ctx, stored.members, &stored.definition, scope, maxListed)
	}
	return job, err
}

// Describe is like Status without the counts, so it lists nothing.
func (s *Service) Describe(ctx context.Context, id ID) (wire.Job, error) {
	stored, err := s.load(ctx, id)
	if err != nil {
		return wire.Job{}, err
	}

	job := wire.Job{Bucket: id.Bucket, Name: id.Name, Folder: stored.definition.Folder, Version: stored.definition.Version}
	job.Counting = true
	return job, nil
}

func (s *Service) summarize(ctx context.Context, stored *storedJob, scope Scope) (wire.Job, error) {
	// If the coordinator's agent does not answer, no worker is at work either.
	ask := notes.Note{Kind: notes.Inspect, Job: stored.ID, Scope: scope, Selection: &stored.definition.JobSelection}
	active, _ := s.askCoordinator(ctx, ask)
	active = cmp.Or(active, &notes.JobActivity{})

	d, job := &stored.definition, active.Job
	job.Paused = personal.Advice(s.cfg.IsPersonal).Address(job.Paused)
	isCounted := active.HasCounts && job.Version == d.Version && len(stored.unreachable) == 0
	job.Bucket, job.Name, job.Folder, job.Include, job.Version = stored.Bucket, stored.Name, d.Folder, d.Include, d.Version
	job.Files, job.Kind, job.Exclude = d.Files, d.Kind, d.Exclude
	if isCounted {
		return withStop(job, d), nil
	}

	job.JobProgress, job.ReadLocally, job.ReadRemotely = wire.JobProgress{Paused: job.Paused}, 0, 0
	job.Unreachable = stored.unreachable
	var found surveys
	var all []counts
	for _, member := range stored.members {
		var n counts
		sel := s.selectionOf(stored, member, scope)
		sel.otherCase, sel.earlier = &n.otherCase, &n.earlier
		sel.survey = newSurvey(stored.ID, d, directoryOf(member, d))

		err := sel.walk(ctx, func(c candidate) error {
			left := n.left
			n.count(c, d.judge(c, noRun))
			if n.left == left {
				return nil
			}
			return sel.countSaved(ctx, &n, c.input)
		})
		if err == nil {
			sel.survey.ofLinks, err = s.cfg.Links.LeftOut(ctx, member.ID, d.Folder+d.Files)
		}
		if err != nil {
			return job, err
		}
		n.addTo(&job)
		found, all = append(found, sel.survey), append(all, n)
	}
	job.Parts = d.sumParts(all)

	if len(stored.unreachable) == 0 {
		found.addTo(&job.JobProgress)
	}
	return withStop(job, d), nil
}

// withStop adds the cause of a stopped worker, if that is why objects are left.
func withStop(job wire.Job, d *definition) wire.Job {
	if job.Workers == 0 && job.Left > 0 {
		job.Stopped = d.Stopped
	}
	return job
}

// firstFailures returns what it can read of the final failures, by key.
func (s *Service) firstFailures(ctx context.Context, members []*wire.PersistentInstance, d *definition, scope Scope, limit int) []wire.JobFailure {
	found := make([][]wire.JobFailure, len(members))
	eachMember(ctx, members, func(ctx context.Context, i int) {
		sel := selection{bucket: s.bucket(members[i].ID), definition: d, scope: scope}

		sel.failures(ctx, func(failure *storedFailure) error {
			if failure.isFinal() && d.isInShard(objects.Key(failure.Key)) {
				found[i] = append(found[i], failure.JobFailure)
			}
			if len(found[i]) == max(limit, maxListed) {
				return errEnough
			}
			return nil
		})
	})

	all := slices.Concat(found...)
	slices.SortStableFunc(all, func(a, b wire.JobFailure) int { return cmp.Compare(a.Key, b.Key) })
	return all[:min(len(all), limit)]
}

// List returns the jobs of a bucket or a set, by name.
//
// Errors: those of Members, and that of a bucket if none answers.
func (s *Service) List(ctx context.Context, bucket wire.FrameDBID, scope Scope) ([]wire.Job, error) {
	return s.list(ctx, bucket, scope, func(ID) bool { return true })
}

func (s *Service) list(ctx context.Context, bucket wire.FrameDBID, scope Scope, isWanted func(ID) bool) ([]wire.Job, error) {
	names, err := s.names(ctx, bucket)
	if err != nil {
		return nil, err
	}

	all := []wire.Job{}
	for _, name := range names {
		if !isWanted(ID{Bucket: bucket, Name: name}) {
			continue
		}

		stored, err := s.load(ctx, ID{Bucket: bucket, Name: name})
		if isVerdict(err) {
			continue // it is another program's object, or was just removed
		} else if err != nil {
			return nil, err
		}

		job, err := s.summarize(ctx, stored, scope)
		if err != nil {
			return nil, err
		}
		job.InWork = nil
		all = append(all, job)
	}
	return all, nil
}

func (s *Service) names(ctx context.Context, bucket wire.FrameDBID) ([]wire.JobName, error) {
	members, err := s.Members(bucket)
	if err != nil {
		return nil, err
	}

	found, errs := make([][]wire.JobName, len(members)), make([]error, len(members))
	eachMember(ctx, members, func(ctx context.Context, i int) { found[i], errs[i] = s.bucket(members[i].ID).jobNames(ctx) })
	if !slices.Contains(errs, nil) {
		return nil, errs[0]
	}

	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(found...)))), nil
}

// jobNames returns the names that objects directly in results/ suggest.
func (b bucket) jobNames(ctx context.Context) (names []wire.JobName, err error) {
	subfolder := func(key string) string {
		if folder, _, isInFolder := strings.Cut(strings.TrimPrefix(key, jobwire.Root), "/"); isInFolder {
			return jobwire.Root + folder + "/"
		}
		return ""
	}

	for entry, err := range b.objects(ctx, jobwire.Root, "", subfolder) {
		if err != nil {
			return nil, err
		}

		name := wire.JobName(strings.TrimSuffix(strings.TrimPrefix(string(entry.Key), jobwire.Root), ".json"))
		if name.Validate() == nil && jobwire.DefinitionKey(name) == string(entry.Key) {
			names = append(names, name)
		}
	}
	return names, nil
}
