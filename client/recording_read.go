package client

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"iter"
	"net/http"
	"strconv"
	"time"

	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
)

// Recording reads what is recorded of one source, through an agent. Its calls are not retried.
type Recording struct {
	client *Client
	source wire.SourceID
}

// OpenRecording returns the recording of a source. It sends no request.
func (c *Client) OpenRecording(source wire.SourceID) *Recording { return &Recording{c, source} }

// Recording returns the recording of a source. It sends no request.
func (db *FrameDB) Recording(source wire.SourceID) *Recording { return db.client.OpenRecording(source) }

// RecordingOptions are the options of [Recording.MP4] and [Recording.Frames].
type RecordingOptions struct {
	// NoWait returns what is recorded now. By default a call first does what [Recording.Await] does.
	NoWait bool
	// FPS, Size and Pixels apply to frames. By default each frame comes as it was recorded, and
	// a camera's video as JPEGs.
	FPS    float64
	Size   string
	Pixels wire.Pixels
	// Upright turns a camera's video as its live frames were turned. An MP4 is still copied, and tells
	// players to turn it.
	Upright bool
}

// turning adds Upright to a request.
func (o RecordingOptions) turning(r request) request {
	if !o.Upright {
		return r
	}
	return r.with("upright", "true")
}

// Ranges returns the ranges and gaps of a period. Its errors are those of [Client.Recording].
func (r *Recording) Ranges(ctx context.Context, period wire.Period) (wire.Recording, error) {
	return r.client.Recording(ctx, r.source, period, false)
}

// Await returns when the end of a period or the last frame of a run has been recorded, or a minute
// after that end.
//
// Errors: those of [Client.Recording]; ErrInvalidArgument for an end more than ten minutes ahead
// of both the clock and the recording.
func (r *Recording) Await(ctx context.Context, period wire.Period) error {
	res, err := r.get(ctx, recordingRequest(r.source, period).sub("ranges").with("wait", "true"))
	if err != nil {
		return err
	}
	return res.Body.Close()
}

// MP4 returns a period as MP4, without its gaps. period.From is required. The caller must close the clip.
//
// Errors: those of [Recording.Await]; ErrConflict (the period cannot be one video), ErrOverloaded.
func (r *Recording) MP4(ctx context.Context, period wire.Period, opts RecordingOptions) (*Clip, error) {
	clip, err := r.open(ctx, opts.turning(recordingRequest(r.source, period)), opts)
	if err != nil {
		return nil, err
	}

	clip.incomplete = clip.Covers.CheckWhole(period)
	return clip, nil
}

// Frames returns the frames of a period. period.From is required. The caller must close the result.
//
// Errors: those of [Recording.Await]; ErrOverloaded.
func (r *Recording) Frames(ctx context.Context, period wire.Period, opts RecordingOptions) (*RecordedFrames, error) {
	stream, err := r.openResumable(ctx, period, opts.NoWait, func(p wire.Period) request {
		req := recordingRequest(r.source, p).sub("frames").with("fps", strconv.FormatFloat(opts.FPS, 'f', -1, 64))
		return opts.turning(req.with("size", opts.Size).with("pixels", string(opts.Pixels)))
	})
	if err != nil {
		return nil, err
	}
	return &RecordedFrames{Covers: stream.clip.Covers, stream: stream}, nil
}

func (r *Recording) open(ctx context.Context, req request, opts RecordingOptions) (*Clip, error) {
	// The readers deliver what there is, and then fail if it may be incomplete.
	res, err := r.get(ctx, req.with("wait", strconv.FormatBool(!opts.NoWait)).with("partial", "true"))
	if err != nil {
		return nil, err
	}
	clip := &Clip{body: res.Body, errorOfCut: func() error { return r.errorOfCut(ctx, res.Header.Get(wire.HeaderAnswer)) }}
	if err := json.Unmarshal([]byte(res.Header.Get(wire.HeaderCovers)), &clip.Covers); err != nil {
		res.Body.Close()
		return nil, wire.Errorf(wire.CodeInternal, "cannot read the header %s: %v", wire.HeaderCovers, err)
	}
	return clip, nil
}

// cutTimeout bounds the question why an answer was cut off.
const cutTimeout = 5 * time.Second

// errorOfCut returns the error for an answer that the agent has stopped sending.
func (r *Recording) errorOfCut(ctx context.Context, answer string) error {
	cause, code := r.causeOfCut(ctx, answer)
	if code == wire.CodeConflict { // the period is at fault, so another attempt cannot help
		return wire.Errorf(wire.CodeConflict, "%s", cause)
	}

	cause = cmp.Or(cause, "its log has the cause")
	return wire.Errorf(wire.CodeUnavailable, "the recording is incomplete, because the agent stopped sending it: %s", cause)
}

// causeOfCut asks the agent why it has stopped sending an answer. What it does not say is empty.
func (r *Recording) causeOfCut(ctx context.Context, answer string) (string, wire.Code) {
	ctx, cancel := context.WithTimeout(ctx, cutTimeout)
	defer cancel()
	res, err := r.get(ctx, recordingRequest(r.source, wire.Period{}).sub("cut").with("answer", answer))
	if err != nil {
		return "", ""
	}
	defer res.Body.Close()

	var cut struct {
		Cause string
		Code  wire.Code
	}
	_ = json.NewDecoder(res.Body).Decode(&cut) // or it stays empty
	return cut.Cause, cut.Code
}

// get sends a request that only ctx limits.
func (r *Recording) get(ctx context.Context, req request) (*http.Response, error) {
	if req.err != nil {
		return nil, req.err
	}
	agent, err := r.client.agents.current(ctx)
	if err != nil {
		return nil, callError(ctx, err, false)
	}
	res, err := agent.get(ctx, req.url(""))
	if err != nil {
		return nil, callError(ctx, err, false)
	}
	if res.StatusCode != http.StatusOK {
		defer res.Body.Close()
		return nil, errorOfResponse(agent, res)
	}
	return res, nil
}

// Clip is an MP4 that an agent sends.
type Clip struct {
	Covers     wire.Coverage
	body       io.ReadCloser
	errorOfCut func() error
	incomplete error // replaces io.EOF
}

// Read returns an ErrUnavailable if the agent stops before the end, or an ErrConflict if the rest of the
// period does not fit into the same video. At the end, it returns the error of [wire.Coverage.CheckWhole].
func (c *Clip) Read(p []byte) (int, error) {
	n, err := c.body.Read(p)
	switch {
	case err == io.ErrUnexpectedEOF:
		err = c.errorOfCut()
	case err == io.EOF && c.incomplete != nil:
		err = c.incomplete
	}
	return n, err
}

// Close ends the transfer.
func (c *Clip) Close() error { return c.body.Close() }

// RecordedFrames are the frames that an agent sends.
type RecordedFrames struct {
	Covers wire.Coverage
	stream *resumable
}

// All yields the frames, each with one size, and ends after an error. Call it once. The loop may
// take any time for a frame.
func (f *RecordedFrames) All() iter.Seq2[ingest.Frame, error] {
	return readAll(f.stream, func(body *bufio.Reader) (ingest.Frame, time.Time, error) {
		d := ingest.NewDecoder(body)
		n, err := d.Next()
		if err != nil {
			return ingest.Frame{}, time.Time{}, err
		}

		frame, err := d.Frame(make([]byte, n))
		return frame, frame.Time, err
	})
}

// Close ends the transfer.
func (f *RecordedFrames) Close() error { return f.stream.close() }
