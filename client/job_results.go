package client

import (
	"bufio"
	"context"
	"errors"
	"io"
	"iter"
	"log/slog"
	"net/http"
	"strings"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/jobwire"
)

// JobResultsOptions says which results [Job.ReadResults] yields.
type JobResultsOptions struct {
	Selection wire.JobSelection
	// MissingInputs includes the results whose inputs are gone.
	MissingInputs bool
	// Partial accepts an unfinished job, and gives no warning for objects without a result.
	Partial bool
	// OnEnd, if not nil, gets Left, MissingInputs and ScanError after the last result. If the connection broke, they count from
	// there. Without it, a failed scan and results whose files are gone cause a warning in the client's
	// Logger, or else in slog's default logger. Results of several functions cause a warning there in any case.
	OnEnd func(wire.JobProgress)
}

// Results yields the results of the present inputs and version, bucket by bucket and in the order of the
// keys. An item has the key of its input, and the size, content type and bytes of the result. Its readers
// and files are closed when the loop goes on. An error is the last thing that is yielded.
//
// A directory is scanned first. If objects are left, ErrConflict follows the last result, unless this Job has run
// to its end. Failed objects cause a warning in the client's Logger, or else in slog's default logger.
func (j *Job) Results(ctx context.Context) iter.Seq2[*JobItem, error] {
	return j.SelectedResults(ctx, wire.JobSelection{})
}

// SelectedResults is like [Job.Results], for the inputs of a selection.
func (j *Job) SelectedResults(ctx context.Context, selection wire.JobSelection) iter.Seq2[*JobItem, error] {
	return j.ReadResults(ctx, JobResultsOptions{Selection: selection})
}

// ReadResults is like [Job.SelectedResults], with further options.
func (j *Job) ReadResults(ctx context.Context, opts JobResultsOptions) iter.Seq2[*JobItem, error] {
	return func(yield func(*JobItem, error) bool) {
		position := ""
		pauses := newBackoff(j.client.cfg.RetryFor, maxPause)

		for {
			before := position
			end, err := j.readResults(ctx, opts, position, func(item *JobItem) bool {
				defer item.release()
				position = string(item.Bucket) + "/" + string(item.stored)
				return yield(item, nil)
			})
			if end != nil && !opts.Partial {
				err = j.checkFinished(ctx, opts.Selection, *end, before != "")
			}
			if err == nil {
				return
			}

			if position != before {
				pauses = newBackoff(j.client.cfg.RetryFor, maxPause)
			}
			if !errors.Is(err, errResultsCut) || !pauses.next(ctx, 1, 0) {
				yield(nil, callError(ctx, err, false))
				return
			}
		}
	}
}

var errResultsCut = wire.Errorf(wire.CodeUnavailable, "the connection has ended before the last result")

// readResults makes one request. It returns the counts that follow the last result, or nil when f returns false.
func (j *Job) readResults(ctx context.Context, opts JobResultsOptions, after string, f func(*JobItem) bool) (*wire.JobProgress, error) {
	body, err := j.openResults(ctx, opts, after)
	if err != nil {
		return nil, err
	}
	defer body.Close()

	for in := bufio.NewReaderSize(body, 64<<10); ; {
		m, err := jobwire.Read(in)
		switch {
		case err != nil:
			return nil, errResultsCut
		case m.Op == jobwire.OpEnd:
			j.warnOfMixture(m.Mixture)
			j.endResults(opts, m.Progress)
			return m.Progress, nil
		case m.Op == jobwire.OpError && m.Error != nil:
			return nil, m.Error
		case m.Op != jobwire.OpItem:
			continue
		}

		item, err := newJobItem(j.client, m)
		if err != nil {
			return nil, err
		}
		item.Key = objects.Key(j.relative(strings.TrimPrefix(m.Item.Key, jobwire.ResultsFolder(j.name))))
		if !f(item) {
			return nil, nil
		}
	}
}

// checkFinished fails if objects are left. The end of a resumed stream has counted only the objects after its position.
func (j *Job) checkFinished(ctx context.Context, selection wire.JobSelection, end wire.JobProgress, isResumed bool) error {
	if !isResumed && end.Left+end.EarlierLeft+end.EarlierFailed == 0 {
		return nil
	}

	status, err := j.Status(ctx)
	if err != nil {
		return err
	}

	left, failed := jobwire.MissingResults(selection, j.files, status, end)
	isGrowing := status.Folder == "recordings/" // a live camera always has a new segment
	if left > 0 && !isGrowing && !j.hasFinished.Load() {
		return wire.Errorf(wire.CodeConflict,
			"job %s is unfinished, so its results lack objects (%d): run it to its end, or set JobResultsOptions.Partial", j.name, left)
	}

	if left+failed > 0 {
		j.readerLog().Warn("the results lack objects that are left or have failed", "job", j.name, "left", left, "failed", failed)
	}
	return nil
}

func (j *Job) openResults(ctx context.Context, opts JobResultsOptions, after string) (io.ReadCloser, error) {
	r := j.request(http.MethodGet).sub("results").with("after", after)
	if r.err != nil {
		return nil, r.err
	}

	req, err := http.NewRequestWithContext(ctx, r.method, r.url("http://agent"), nil)
	if err != nil {
		return nil, err
	}
	query, selection := req.URL.Query(), opts.Selection
	query["include"], query["exclude"] = selection.Include, selection.Exclude
	if selection.Kind != "" {
		query.Set("kind", string(selection.Kind))
	}
	if opts.MissingInputs {
		query.Set("missing_inputs", "true")
	}
	if selection.Files != "" {
		query.Set("files", selection.Files)
	}
	req.URL.RawQuery = query.Encode()

	res, err := j.client.Transport().RoundTrip(req)
	if err != nil {
		return nil, err
	}

	if res.StatusCode != http.StatusOK {
		defer res.Body.Close()
		refusal, _ := responseError(res)
		return nil, refusal
	}

	return res.Body, nil
}

func (j *Job) readerLog() *slog.Logger {
	if j.client.log.Handler() == slog.DiscardHandler {
		return slog.Default()
	}
	return j.client.log
}

func (j *Job) warnOfMixture(mixture *jobwire.Mixture) {
	if mixture != nil {
		j.readerLog().Warn("the results come from several functions: to compute all with one, give a new version or redo all",
			"job", j.name, "differences", mixture.Differences)
	}
}

func (j *Job) endResults(opts JobResultsOptions, progress *wire.JobProgress) {
	if progress == nil {
		return
	}
	if opts.OnEnd != nil {
		opts.OnEnd(*progress)
		return
	}

	log := j.readerLog()
	if progress.ScanError != "" {
		log.Warn("the scan has failed, so the results are for the files as last seen", "job", j.name, "reason", progress.ScanError)
	}
	if progress.MissingInputs > 0 && !opts.MissingInputs {
		log.Warn("results whose files are gone are left out: JobResultsOptions.MissingInputs includes them",
			"job", j.name, "results", progress.MissingInputs)
	}
}
