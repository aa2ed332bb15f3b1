package client

import (
	"context"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/jobwire"
)

const (
	jobsPath = "/v1/jobs"
	// longestScan replaces Config.Timeout for the requests that go through all objects of a job.
	longestScan = 24 * time.Hour
)

// Job processes the objects of a folder, and keeps a result for each below "results/NAME/". Its work is
// the objects that have no result for their content and the job's version. So a program can run it again
// after any crash, and on many nodes at once. It is safe for concurrent use.
//
// Errors of all methods: ErrNotFound (Field "bucket" or "name"), ErrInvalidArgument (the instance is not a
// bucket), ErrForbidden, ErrUnavailable.
type Job struct {
	client *Client
	bucket wire.FrameDBID
	name   wire.JobName
	// directory is the folder of a job on a directory, and otherwise empty.
	directory string
	// earlier precedes the folder for a later step: it is "results/NAME/" for each step before it, the nearest first.
	earlier string
	// files is wire.Directory.Files, and source the path that commands take for the job.
	files, source string
	// hasFinished is true if the latest run has left no object. Inputs that arrive later then fail no reader.
	hasFinished atomic.Bool
}

// Job returns the job of this name in a bucket, or in a set of buckets. Its first run creates it.
func (c *Client) Job(bucket wire.FrameDBID, name wire.JobName) *Job {
	return &Job{client: c, bucket: bucket, name: name}
}

// Then returns the job of this name whose inputs are the results of j. JobOptions.Folder stays empty for it.
// On a directory, the keys of all steps are those of the files.
func (j *Job) Then(name wire.JobName) *Job {
	return &Job{
		client: j.client, bucket: j.bucket, directory: j.directory, files: j.files, source: j.source,
		name: name, earlier: jobwire.ResultsFolder(j.name) + j.earlier,
	}
}

// Jobs returns the jobs of a bucket or a set. If bucket is empty, it returns those of all buckets that
// the token allows. Each job costs as much as [Job.Status].
func (c *Client) Jobs(ctx context.Context, bucket wire.FrameDBID) (wire.Jobs, error) {
	r := newRequest(http.MethodGet, jobsPath).with("bucket", string(bucket))
	r.wait = longestScan
	return doJSON[wire.Jobs](ctx, c, r)
}

func (j *Job) request(method string) request {
	r := newRequest(method, jobsPath).at(j.bucket).at(j.name).with("files", j.files)
	r.wait = longestScan

	if bucket, _, hasFolder := strings.Cut(string(j.bucket), "/"); hasFolder {
		r.err = wire.InField("bucket", wire.Errorf(wire.CodeInvalidArgument,
			"%.200q is a folder: to name a job, give only its bucket, %.63s", j.bucket, bucket))
	}
	return r
}

// Status returns the counts, the objects in work and the first failures. Unless the job is running, that
// costs a listing of its inputs and results.
func (j *Job) Status(ctx context.Context) (wire.Job, error) {
	status, err := doJSON[wire.Job](ctx, j.client, j.request(http.MethodGet))

	j.makeRelative(status.Failures)
	for i := range status.InWork {
		status.InWork[i].Key = j.relative(status.InWork[i].Key)
	}
	return status, err
}

// Retry lets all failed objects be tried again, also those that have killed their workers. A version that
// is not empty makes the job go back to that version, which it must have had. Workers of any other
// store nothing once Retry has returned.
func (j *Job) Retry(ctx context.Context, version string) (wire.ChangedJob, error) {
	return doJSON[wire.ChangedJob](ctx, j.client, j.request(http.MethodPost).sub("retry").json(wire.RetryJob{Version: version}))
}

// Prune deletes the results and the failures whose inputs are gone, and the outdated results of failed inputs.
// It keeps and counts the results of linked files, because a missing mount looks like deleted files.
//
// Errors: ErrConflict (a link of the job's folder is being scanned).
func (j *Job) Prune(ctx context.Context) (wire.ChangedJob, error) {
	return doJSON[wire.ChangedJob](ctx, j.client, j.request(http.MethodPost).sub("prune"))
}

// ForcePrune is like [Job.Prune], but also deletes the results of linked files that are gone.
func (j *Job) ForcePrune(ctx context.Context) (wire.ChangedJob, error) {
	return doJSON[wire.ChangedJob](ctx, j.client, j.request(http.MethodPost).sub("prune").with("force", "true"))
}

// Remove deletes the job with its results and failures. The inputs stay. A job on a file or a pattern
// deletes only what belongs to its files.
//
// Errors: ErrConflict (the job has workers).
func (j *Job) Remove(ctx context.Context) (wire.ChangedJob, error) {
	return doJSON[wire.ChangedJob](ctx, j.client, j.request(http.MethodDelete))
}
