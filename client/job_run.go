package client

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/framedb/framedb/client/internal/rate"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/jobwire"
)

// maxJobWorkers bounds JobOptions.Workers. Each is a connection.
const maxJobWorkers = 1024

// JobOptions configures a run of a job.
type JobOptions struct {
	// Folder is the prefix of the inputs' keys, such as "docs/". Empty means the whole bucket.
	Folder string
	// Kind, if not empty, selects images, videos, audio files or tables by their extensions.
	Kind wire.FileKind
	// Include, if not empty, selects the objects whose names match one of these patterns, such as "*.txt".
	Include []string
	// Exclude leaves out the objects whose names match one of these patterns. All three apply only to this run.
	Exclude []string
	// Version names the function. A new one processes all objects again, and stops the workers of the
	// former one. The default is "1".
	Version string
	// Workers is how many calls of the function run at the same time, up to 1,024. The default is 1.
	Workers int
	// Follow goes on with objects that arrive later, until the context ends.
	Follow bool
	// Timeout, if not zero, is how long one object may take. A batch has that much for each. After it, the
	// function's context ends, and the attempt has failed.
	Timeout time.Duration
	// MaxOutage is how long all calls may fail or be refused before the run stops as broken. The default is two
	// minutes. If it is given, it also covers an outage at the start.
	MaxOutage time.Duration
	// Limit, if not zero, makes a trial: the run processes at most this many objects, keeps their results, and
	// returns with work left.
	Limit int
	// Fingerprint is any text that changes with the function, such as its prompt. If the Version has results of
	// another fingerprint, the run stops before its first call. By default, the function's own source serves, if the
	// program finds that where it was built.
	Fingerprint string
	// KeepResults lets the run keep the results of another fingerprint, and process the other objects.
	KeepResults bool
	// Progress, if not nil, gets the counts of the whole job. Its calls do not overlap, and must not block.
	Progress func(wire.JobProgress)
	// Warn, if not nil, gets what a person should know at once: the first failure with its stack, with Follow
	// also each further one, a change of the batches' size, the first refusal, a pattern
	// without a match, and that the agent deletes its data when it stops.
	// The client's Logger gets the same. Without either, slog's default logger gets the agent's warning. The calls
	// of Warn do not overlap with each other or those of Progress, and must not block.
	Warn func(text string)
}

// JobResult is what is stored for an object. The zero value is an empty object.
type JobResult struct {
	Data []byte
	// Reader, if not nil, is streamed in place of Data. If it returns an error, nothing is stored, and the
	// attempt has failed. It is closed if it is an io.Closer. The function's context lasts until then.
	Reader io.Reader
	// ContentType tells readers the form, such as "application/json" or "text/plain".
	ContentType string
}

// JobSummary is the state of a job at the end of a run.
type JobSummary struct {
	// JobProgress counts the objects of all workers and runs.
	wire.JobProgress
	// Stored counts the results of this call. It lacks those of a connection that was lost.
	Stored int64 `json:"stored"`
}

// ErrWorkerBroken matches the *JobFailedError of a run that was stopped because its function fails for
// every object. Those objects count as left, and a new process may succeed.
var ErrWorkerBroken = errors.New("the worker seems to be broken")

// JobFailedError is returned when a job ends with failed objects, or when the agent has stopped a worker
// because its function fails for every object.
type JobFailedError struct {
	Name wire.JobName
	// Failed counts the objects, and Failures has the first causes.
	Failed   int64
	Failures []wire.JobFailure
	// Stopped says why the worker was stopped. It is empty if the job has come to its end.
	Stopped string
}

// Error returns a line for the job, and one for each of the first causes.
func (e *JobFailedError) Error() string {
	var text strings.Builder
	if e.Stopped != "" {
		fmt.Fprintf(&text, "job %s has stopped: %s", e.Name, e.Stopped)
	} else {
		fmt.Fprintf(&text, "job %s has failed for %d of its objects", e.Name, e.Failed)
	}

	for _, f := range e.Failures {
		fmt.Fprintf(&text, "\n  %q: %q", f.Key, f.Message)
	}
	return text.String()
}

// Is reports whether target is [ErrWorkerBroken], and the worker was stopped.
func (e *JobFailedError) Is(target error) bool { return target == ErrWorkerBroken && e.Stopped != "" }

// Run calls f for each object that has no result, and stores what it returns. It returns when the
// objects of its start are done, by this program or another. An error or a panic of f fails that object,
// which is tried three times. While all calls fail, Run pauses and blames no object. If the agent is lost,
// Run waits for it or for another one. A [RefusedError] is no attempt, and makes Run find the API's rate.
//
// When ctx ends, Run waits for f, keeps the finished results, blames no object and returns ctx's error.
// For a call that has timed out, it waits only 5 s. If all workers hang in such calls, it stops after MaxOutage.
// The summary is also valid beside an error.
//
// Errors: *JobFailedError, which may match ErrWorkerBroken; ErrConflict (the name is in use for another
// folder, the version is superseded, or the function has changed); ErrNotFound (the folder has no objects);
// ErrInvalidArgument.
func (j *Job) Run(ctx context.Context, opts JobOptions, f func(context.Context, *JobItem) (JobResult, error)) (JobSummary, error) {
	return j.run(ctx, opts, 1, fingerprintOf(opts.Fingerprint, f), func(ctx context.Context, items []*JobItem) ([]JobResult, error) {
		result, err := f(ctx, items[0])
		return []JobResult{result}, err
	})
}

// RunBatches is like [Job.Run], but f gets up to size items, at most 1,024, and returns a result for each.
// If it fails for a batch, it gets those items again in pieces, and the items of a failed piece singly.
// If all of them succeed then, the next 20 batches have half the size.
// If f reorders the slice, its results are dropped, and batches have one item.
func (j *Job) RunBatches(ctx context.Context, opts JobOptions, size int, f func(context.Context, []*JobItem) ([]JobResult, error)) (JobSummary, error) {
	return j.run(ctx, opts, size, fingerprintOf(opts.Fingerprint, f), f)
}

func (j *Job) run(
	ctx context.Context, opts JobOptions, size int, fingerprint string, f func(context.Context, []*JobItem) ([]JobResult, error),
) (JobSummary, error) {
	run := &jobRun{job: j, opts: opts, batch: size, f: f, process: rand.Text(), turns: semaphore.NewWeighted(maxJobWorkers)}
	run.fingerprint, run.trial = fingerprint, newJobTrial(opts.Limit)
	run.limiter = rate.NewLimiter(max(opts.Workers, 1), run.maxOutage())
	run.hangs = &jobHangs{workers: max(opts.Workers, 1), calls: map[*jobCall]bool{}}
	run.size = &batchSize{size: size, limit: size, warn: run.warn}
	if err := run.check(); err != nil {
		return JobSummary{}, err
	}

	working, stop := context.WithCancel(ctx)
	defer stop()
	run.stop = stop

	var workers sync.WaitGroup
	for range max(opts.Workers, 1) {
		workers.Go(func() {
			defer stop() // what ends one worker applies to all
			run.work(working)
		})
	}
	workers.Wait()
	j.hasFinished.Store(run.isComplete())

	for line := range strings.Lines(run.summary.Drift) {
		run.warnOfAgent(strings.TrimSpace(line))
	}

	if !run.hasEnded && run.trial != nil && run.trial.left == 0 {
		return run.endTrial(ctx)
	}
	if !run.hasEnded {
		return run.summary, callError(ctx, working.Err(), false)
	}
	return run.summary, run.err
}

// isComplete reports whether the run has seen all objects, and has left none.
func (r *jobRun) isComplete() bool {
	hasCounted := r.hasEnded && r.summary.Done > 0 && !r.summary.Counting
	return hasCounted && r.summary.Left+r.summary.EarlierLeft == 0
}

// jobRun is one call of RunBatches.
type jobRun struct {
	job   *Job
	opts  JobOptions
	batch int
	f     func(context.Context, []*JobItem) ([]JobResult, error)

	process string // tells the agent which workers belong together
	size    *batchSize
	turns   *semaphore.Weighted

	fingerprint string
	limiter     *rate.Limiter
	trial       *jobTrial // nil without a limit
	hangs       *jobHangs
	stop        context.CancelFunc // makes all workers leave
	// Each of these is true once its warning has been given.
	wasRefused, hasHung atomic.Bool

	// firstAgent is the first that has accepted a connection.
	firstAgent atomic.Pointer[agent]
	// isProven is true once f has succeeded, and hasFailed once it has not.
	isProven, hasFailed atomic.Bool
	agentWarning        sync.Once

	mu sync.Mutex
	// The remaining fields are guarded by mu.
	summary  JobSummary
	hasEnded bool // a worker has got the job's end, or err
	err      error
	hasLeft  bool // a worker has left, and got its last counts

	hasWarnedOfPatterns bool
}

func (r *jobRun) check() error {
	switch {
	case r.batch < 1 || r.batch > jobwire.MaxBatch:
		return wire.InField("size", wire.Errorf(wire.CodeInvalidArgument, "%d is out of range: give 1 to %d", r.batch, jobwire.MaxBatch))
	case r.opts.Workers < 0 || r.opts.Workers > maxJobWorkers:
		return wire.InField("workers", wire.Errorf(wire.CodeInvalidArgument, "%d is out of range: give 1 to %d", r.opts.Workers, maxJobWorkers))
	case r.job.directory != "" && r.opts.Folder != "":
		return wire.InField("folder", wire.Errorf(wire.CodeInvalidArgument, "a job on a directory takes all of it: leave it empty, or give Include"))
	case r.job.earlier != "" && r.opts.Folder != "":
		return wire.InField("folder", wire.Errorf(wire.CodeInvalidArgument, "a later step takes all results of the one before: leave it empty, or give Include"))
	case r.opts.Timeout < 0:
		return wire.InField("timeout", wire.Errorf(wire.CodeInvalidArgument, "%v is negative: give 0 for no limit", r.opts.Timeout))
	case r.opts.MaxOutage < 0:
		return wire.InField("max_outage", wire.Errorf(wire.CodeInvalidArgument, "%v is negative: give 0 for the default", r.opts.MaxOutage))
	case r.opts.Limit < 0:
		return wire.InField("limit", wire.Errorf(wire.CodeInvalidArgument, "%d is negative: give 0 for all objects", r.opts.Limit))
	}
	return r.job.request(http.MethodGet).err
}

func (r *jobRun) hello() *jobwire.Message {
	o := &r.opts
	hello := &jobwire.Hello{Folder: r.job.folder(o.Folder), Version: o.Version, Batch: r.batch, Follow: o.Follow}
	hello.JobSelection = wire.JobSelection{Files: r.job.files, Kind: o.Kind, Include: o.Include, Exclude: o.Exclude}
	hello.Process, hello.Proven = r.process, r.isProven.Load()
	if o.Timeout > 0 {
		hello.TimeoutMS = max(o.Timeout.Milliseconds(), 1)
	}
	if o.MaxOutage > 0 {
		hello.MaxOutageMS = max(o.MaxOutage.Milliseconds(), 1)
	}
	hello.Fingerprint = r.fingerprint
	return &jobwire.Message{Op: jobwire.OpHello, Hello: hello}
}

// work is one worker, on one connection after the other.
func (r *jobRun) work(ctx context.Context) {
	c := r.job.client
	pauses := newBackoff(c.cfg.RetryFor, maxPause)

	for {
		began := time.Now()
		agent, err := c.agents.current(ctx)
		if err == nil {
			err = r.workAt(ctx, agent)
		}
		if err == nil || ctx.Err() != nil {
			return
		}
		if err == errJobMoves {
			continue
		}

		// A job that has begun waits for an agent as long as it takes. If each connection breaks at once,
		// the pauses go on growing.
		if errors.Is(err, errJobConnLost) && (pauses.limit != forever || time.Since(began) > maxPause) {
			pauses = newBackoff(forever, maxPause)
		}
		shouldRetry, after := retryable(err)
		if pauses.limit == forever && (shouldRetry || errors.Is(err, wire.ErrUnavailable)) {
			shouldRetry = true
			r.pause(err)
		}

		tries := 1
		if shouldRetry && agent != nil {
			tries = c.agents.markFailed(ctx, agent, err)
		}
		if shouldRetry && pauses.next(ctx, tries, after) {
			continue
		}

		if ctx.Err() == nil {
			r.end(nil, callError(ctx, err, false))
		}
		return
	}
}

// workAt returns nil if the agent has sent its last message, or errJobMoves.
func (r *jobRun) workAt(ctx context.Context, a *agent) error {
	conn, err := dialJob(ctx, r, a)
	if err != nil {
		return err
	}

	last, err := conn.serve(ctx)
	if err != nil {
		return err
	}

	r.mu.Lock()
	r.summary.Stored += last.Stored
	r.mu.Unlock()

	switch {
	case last.Error != nil:
		r.end(nil, last.Error)
	case conn.hasLeft.Load():
		if ctx.Err() == nil {
			return errJobMoves
		}
		r.reportLast(last.Progress)
	default:
		r.end(last.Progress, r.failureOf(last))
	}
	return nil
}

func (r *jobRun) failureOf(end *jobwire.Message) error {
	r.job.makeRelative(end.Failures)
	e := &JobFailedError{Name: r.job.name, Failures: end.Failures, Stopped: end.Message}
	if end.Progress != nil {
		e.Failed = end.Progress.Failed
	}

	if e.Stopped != "" {
		jobwire.TellStarter(jobwire.ReportBroken)
	}
	if e.Failed == 0 && e.Stopped == "" {
		return nil
	}
	return e
}

// end keeps the first outcome.
func (r *jobRun) end(progress *wire.JobProgress, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.reportLocked(progress)
	if !r.hasEnded {
		r.hasEnded, r.err = true, err
	}
}

func (r *jobRun) report(progress *wire.JobProgress) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.reportLocked(progress)
}

// reportLast gets the counts of a worker that has left. From then on, older counts are ignored.
func (r *jobRun) reportLast(progress *wire.JobProgress) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.hasLeft = true
	r.reportLocked(progress)
}

// logFailure tells of the first failure. A run that follows has no end to tell of the others.
func (r *jobRun) logFailure(item *JobItem, failure *jobwire.Message) {
	text := fmt.Sprintf("%s has failed: %.2000s", item.Key, failure.Message)

	if !r.hasFailed.Swap(true) {
		r.warn(strings.TrimSpace(text + "\n" + failure.Traceback))
	} else if r.opts.Follow {
		r.warn(text)
	}
}

func (r *jobRun) warn(text string) {
	r.job.client.log.Warn("a job's function has a problem", "job", r.job.name, "what", text)
	r.callWarn(text)
}

// warnOfAgent passes on an agent's warning. That may be about the loss of all results, so a program
// that has neither Warn nor a Logger gets it in the default log.
func (r *jobRun) warnOfAgent(text string) {
	log := r.job.client.log
	if r.opts.Warn == nil && log.Handler() == slog.DiscardHandler {
		log = slog.Default()
	}

	log.Warn("a job's agent warns", "job", r.job.name, "what", text)
	r.callWarn(text)
}

func (r *jobRun) callWarn(text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.opts.Warn != nil {
		r.opts.Warn(text)
	}
}

// warnOfPatternsLocked tells once of the patterns that match nothing.
func (r *jobRun) warnOfPatternsLocked(lines string) {
	if lines == "" || r.hasWarnedOfPatterns {
		return
	}
	r.hasWarnedOfPatterns = true

	for line := range strings.SplitSeq(lines, "\n") {
		r.job.client.log.Warn("a job's selection may be wrong", "job", r.job.name, "what", line)
		if r.opts.Warn != nil {
			r.opts.Warn(line)
		}
	}
}

func (r *jobRun) pause(reason error) {
	r.job.client.log.Info("a job waits for an agent", "job", r.job.name, "err", reason)

	r.mu.Lock()
	defer r.mu.Unlock()

	progress := r.summary.JobProgress
	progress.Paused = reason.Error()
	r.reportLocked(&progress)
}

func (r *jobRun) reportLocked(progress *wire.JobProgress) {
	if progress == nil || r.hasEnded || *progress == r.summary.JobProgress {
		return
	}
	if r.hasLeft && progress.Done < r.summary.Done {
		return
	}

	r.warnOfPatternsLocked(progress.Unmatched)
	r.summary.JobProgress = *progress
	if r.opts.Progress != nil {
		r.opts.Progress(*progress)
	}
}
