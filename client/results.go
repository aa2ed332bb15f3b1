package client

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"iter"
	"net/http"
	"time"

	"github.com/framedb/framedb/client/wire"
)

const recordedStagesPath = "/v1/recorded-stages"

// StartStageRecording starts or changes the recording of a stage's results. The stage need not run yet.
//
// Errors: ErrInvalidArgument, ErrNotFound (the instance), ErrOutcomeUnknown.
func (c *Client) StartStageRecording(ctx context.Context, in wire.RecordedStage) (wire.RecordedStage, error) {
	return doJSON[wire.RecordedStage](ctx, c, newRequest(http.MethodPost, recordedStagesPath).json(in))
}

// StopStageRecording stops the recording of a stage's results. What is stored stays until it expires.
//
// Errors: ErrNotFound, ErrOutcomeUnknown.
func (c *Client) StopStageRecording(ctx context.Context, stage wire.GroupName) (wire.RecordedStage, error) {
	return doJSON[wire.RecordedStage](ctx, c, newRequest(http.MethodDelete, recordedStagesPath).at(stage))
}

// RecordedStages returns the stages whose results are recorded, by name.
func (c *Client) RecordedStages(ctx context.Context) ([]wire.RecordedStage, error) {
	return doJSON[[]wire.RecordedStage](ctx, c, newRequest(http.MethodGet, recordedStagesPath))
}

// ResultsOptions are the options of [Recording.Results].
type ResultsOptions struct {
	// Label selects the results whose meta, or one of whose boxes, has this label.
	Label string
	// NoWait returns what is recorded now. By default the call waits until the period's end is recorded,
	// for at most 20 s after it.
	NoWait bool
}

// Results returns what a stage has forwarded in a period. The recording must be that of the stage's
// source, such as "detector.gate". The caller must close the result.
//
// Errors: ErrNotFound (the source has no results at any time), ErrInvalidArgument, ErrUnavailable, ErrOverloaded.
func (r *Recording) Results(ctx context.Context, period wire.Period, opts ResultsOptions) (*RecordedResults, error) {
	stream, err := r.openResumable(ctx, period, opts.NoWait, func(p wire.Period) request {
		return recordingRequest(r.source, p).sub("results").with("label", opts.Label)
	})
	if err != nil {
		return nil, err
	}

	return &RecordedResults{Covers: stream.clip.Covers, stream: stream}, nil
}

// RecordedResults are the results that an agent sends.
type RecordedResults struct {
	// The gaps of Covers are the periods in which the stage finished no frame, or results were lost.
	Covers wire.Coverage
	stream *resumable
}

// All yields the results, and ends after an error. Call it once. The loop may take any time for a result.
func (r *RecordedResults) All() iter.Seq2[wire.RecordedResult, error] {
	return readAll(r.stream, func(body *bufio.Reader) (wire.RecordedResult, time.Time, error) {
		var result wire.RecordedResult
		line, err := body.ReadBytes('\n')
		if err == nil || (err == io.EOF && len(line) > 0) {
			err = json.Unmarshal(line, &result)
		}
		return result, result.Time, err
	})
}

// Close ends the transfer.
func (r *RecordedResults) Close() error { return r.stream.close() }
