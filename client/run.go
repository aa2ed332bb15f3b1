package client

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

const runsPath = "/v1/runs"

const (
	runHeartbeat = time.Second
	// runWait is how long an agent waits for the groups before it reports their progress.
	runWait = 250 * time.Millisecond
	// runUnreachableTimeout is how long a run outlasts the loss of all agents, or of its cluster.
	runUnreachableTimeout = time.Minute
	// runPutTimeout is how long a run retries a frame for which there is no memory.
	runPutTimeout = 10 * time.Minute
)

// ErrRunFailed is returned to a run's writer, and to consumers with UntilEnd, if an awaited
// group did not get and acknowledge all frames.
var ErrRunFailed = errors.New("the run failed")

func runFailure(source wire.SourceID, reason string) error {
	return fmt.Errorf("source %s: %w: %s", source, ErrRunFailed, reason)
}

// RunOptions holds the options of [Client.Run]. Its callbacks are optional and must not block.
type RunOptions struct {
	// WaitFor names the groups that must get every frame, of the source or of the stages behind it.
	// The default is the permanent groups of those sources and their named groups with consumers, or
	// else the first named group that appears.
	WaitFor []wire.GroupName
	// Level selects when a frame counts as stored. The default is the source's setting.
	Level ingest.Level
	// Waiting is called when the awaited groups that lack a consumer change, with those groups.
	// It is called with none only while the run waits for the first group to appear.
	Waiting func(missing []wire.GroupName)
	// Stalled is called when frames were refused for a while, and are retried.
	Stalled func(error)
	// Each is called with the result of each stored frame, in order.
	Each func(ingest.Result)
	// Progress is called about once a second with the number of frames before the oldest one that an
	// awaited group has not acknowledged, behind stages too. It may block to store that number: Put
	// stays within 100 frames of it. Once a frame has failed or was lost, the number stands still, and
	// Put does not wait for it. An error ends the run.
	Progress func(finished int64) error
	// Finished is an alternative to Progress, with which a slow or failed frame does not hold back the
	// others. It is called at least once a second, one call at a time, with the frames that were
	// finished since. It may block to store them. It gets no further frames after a loss that the
	// agent cannot name, as in a failover. An error ends the run.
	Finished func([]FinishedFrame) error

	// Window is the number of unfinished frames at which Put pauses, up to [wire.MaxRunWindow]. The
	// default is [wire.RunWindow], or more if the consumers' batches need it.
	Window int
	// Unordered lets stages with spread hand each frame on at once.
	Unordered bool
	// Job is the same for all runs that resume one another: 16 to 64 letters and digits. A run
	// replaces an earlier one of its job at once. The unfinished frames of a run that has failed are
	// discarded, unless its consumers stay to finish them. See also [Run.Lead].
	Job string
	// AwaitReaders, if set, extends the default of WaitFor: each awaited stage must have a reader or a
	// recording. It is called when the stages that lack one change.
	AwaitReaders func(stages []wire.GroupName)
}

// Run writes a finite sequence of frames at the pace of the groups that must get them all.
// Only one goroutine at a time may call Put or Finish.
type Run struct {
	client *Client
	source wire.SourceID
	opts   RunOptions
	stream *IngestStream

	ctx        context.Context // ends with the run; its cause is the run's error
	stop       context.CancelCauseFunc
	heartbeats sync.WaitGroup
	stored     chan struct{} // signals that frames were stored
	storing    sync.Mutex    // held while frames are on their way to the agent

	progress runProgress
	noted    atomic.Int64 // the frames that Put need not ask opts.Progress for

	// Used only by Put:
	sent  int64
	sizes []int64 // of the last frames sent, which are not done
	bytes int64   // the sum of sizes

	mu      sync.Mutex
	request wire.UpdateRun // guarded by mu
	state   wire.Run       // guarded by mu: the latest answer, with the highest Done
	skipped int64          // guarded by mu: frames that were stored before the run
	lost    int64          // guarded by mu: frames of request.Frames that Redis is known to lack
}

// Run starts a run of a source, and blocks until each awaited group has a consumer. The
// caller must call Finish or Abort. The run is aborted when ctx ends.
//
// Errors: ErrNotFound (the source has no mapping), ErrConflict (the source has no groups or
// another run), ErrRunFailed (no consumer came for ten
// minutes), ErrInvalidArgument, ErrUnavailable.
func (c *Client) Run(ctx context.Context, source wire.SourceID, opts RunOptions) (*Run, error) {
	opts.Level.NoSpool = true
	r := &Run{client: c, source: source, opts: opts, stored: make(chan struct{}, 1)}
	r.request = wire.UpdateRun{
		Run: rand.Text(), WaitFor: opts.WaitFor, AwaitReaders: opts.AwaitReaders != nil,
		Job: opts.Job, Unordered: opts.Unordered, Window: opts.Window, NameFailures: opts.Finished != nil,
	}
	if opts.Progress != nil && opts.Finished != nil {
		return nil, wire.InField("finished", wire.Errorf(wire.CodeInvalidArgument, "give Progress or Finished, not both"))
	}
	if err := r.request.Validate(); err != nil {
		return nil, err
	}
	if err := opts.Level.Validate(); err != nil {
		return nil, wire.InField("level", err)
	}
	r.ctx, r.stop = context.WithCancelCause(ctx)
	for wait := time.Duration(0); r.state.State != wire.RunRunning; wait = runWait {
		if err := r.update(wait, nil); err != nil {
			if r.stop(err); r.state.State != "" || ctx.Err() != nil {
				r.abort()
			}
			return nil, err
		}
	}
	r.stream = newIngestStream(r.ctx, r.store, nil)
	r.heartbeats.Go(r.beat)
	if opts.Progress != nil {
		r.heartbeats.Go(r.followProgress)
	} else if opts.Finished != nil {
		r.heartbeats.Go(r.followFinished)
	}
	return r, nil
}

// Run calls [Client.Run].
func (db *FrameDB) Run(ctx context.Context, source wire.SourceID, opts RunOptions) (*Run, error) {
	if err := db.checkOpen(); err != nil {
		return nil, err
	}
	return db.client.Run(ctx, source, opts)
}

// Awaited returns the groups that get every frame.
func (r *Run) Awaited() []wire.GroupName {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.state.Awaited
}

// Done returns a channel that is closed when the run has ended. Abort then returns the reason.
func (r *Run) Done() <-chan struct{} { return r.ctx.Done() }

// Put queues a frame. It blocks while an awaited group has RunOptions.Window unacknowledged
// frames, or the run's share of the memory. Do not modify the frame's data until
// RunOptions.Each has its result, or the run has ended.
//
// Errors: those of [ingest.Frame.Check], which do not affect the run. All others have ended it:
// ErrRunFailed, ErrUnavailable, the refusal of an earlier frame, or the context's error.
func (r *Run) Put(f ingest.Frame) error {
	if f.Key == (wire.FrameKey{}) && f.ID == "" {
		f.ID = r.framePrefix() + wire.RequestID(strconv.FormatInt(r.sent, 10))
	}
	if err := f.Check(r.source); err != nil {
		return err
	}
	size := int64(f.Bytes())
	err := r.awaitRoom(size)
	if err == nil {
		err = r.awaitProgress(r.sent + 1 - runLead)
	}
	if err == nil && r.opts.Job != "" {
		err = r.awaitReported(r.sent + 1 - r.Lead())
	}
	if err == nil {
		err = r.stream.Send(f)
	}
	if err != nil {
		return cmp.Or(r.Abort(err), error(errRunComplete))
	}
	r.sent, r.sizes, r.bytes = r.sent+1, append(r.sizes, size), r.bytes+size
	return nil
}

func (r *Run) framePrefix() wire.RequestID { return wire.RequestID(r.request.Run + "/") }

// awaitRoom returns when the groups have room for a frame. Without any other frame, there is
// always room.
func (r *Run) awaitRoom(size int64) error {
	for r.ctx.Err() == nil {
		r.mu.Lock()
		done, maxBytes, stored := r.state.Done, r.state.MaxBytes, r.request.Frames
		open := r.sent - r.skipped - done
		r.mu.Unlock()
		for int64(len(r.sizes)) > max(open, 0) {
			r.bytes, r.sizes = r.bytes-r.sizes[0], r.sizes[1:]
		}
		if open <= 0 || open < r.window() && (maxBytes == 0 || r.bytes+size <= maxBytes) {
			return nil
		}
		if done >= stored { // the rest is on its way to the agent
			select {
			case <-r.stored:
			case <-r.ctx.Done():
			}
		} else if err := r.update(runWait, new(min(stored, done+1+open/4))); err != nil { // room for several saves requests
			return err
		}
	}
	return r.ctx.Err()
}

// Finish ends the run, and waits until the awaited groups have finished its frames. If problem
// is not nil, such as for damaged input, the end has that error.
//
// Errors: those of Put. It returns nil only if every frame was acknowledged and problem is nil.
func (r *Run) Finish(problem error) error {
	err := r.stream.Close()
	if err == nil && r.opts.Progress != nil {
		r.noted.Store(-1) // forces a checkpoint
		err = r.awaitProgress(r.sent)
	}
	if err == nil && r.opts.Job != "" {
		err = r.awaitReported(r.sent) // so that all is noted when a consumer gets the end
	}
	if err == nil && r.ctx.Err() == nil {
		r.mu.Lock()
		r.request.End, r.request.Error = true, endReason(problem)
		r.request.Progress = r.request.NameFailures // any answer may be the last
		r.mu.Unlock()
	}
	for err == nil {
		err = r.update(runWait, nil)
	}

	err = r.Abort(err)
	if r.opts.Finished != nil {
		return cmp.Or(err, r.reportRest(err == nil))
	}
	return err
}

// errRunComplete ends the context of a run whose frames were all acknowledged.
var errRunComplete = wire.Errorf(wire.CodeConflict, "the run has ended")

// Abort ends the run at once, unless it has ended. Consumers get an end with the cause as its
// error. Abort returns why the run has ended, which is nil after a successful Finish.
func (r *Run) Abort(cause error) error {
	r.stop(cause)
	r.heartbeats.Wait()
	r.stream.Close()
	if err := context.Cause(r.ctx); err != error(errRunComplete) {
		return err
	}
	return nil
}

// beat sends heartbeats until the run ends.
func (r *Run) beat() {
	for retry.Sleep(r.ctx, runHeartbeat) {
		if err := r.update(0, nil); err != nil {
			r.stop(err)
		}
	}
	r.abort()
}

// abort tells an agent why the run's context has ended. If none answers, the run fails when its
// heartbeat is missed.
func (r *Run) abort() {
	r.storing.Lock() // a frame that came after the end would go to the next run's consumers
	defer r.storing.Unlock()
	r.mu.Lock()
	in, ended := r.request, r.state.State == wire.RunEnded
	r.mu.Unlock()
	if ended {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.ctx), closeTimeout)
	defer cancel()
	in.Abort, in.Error = true, "its writer was stopped"
	if !isOrderlyStop(r.ctx) {
		in.Error = endReason(context.Cause(r.ctx))
	}
	r.client.updateRun(ctx, r.source, in, 0)
}

// endReason returns an error as the text of an end.
func endReason(err error) string {
	if err == nil {
		return ""
	}
	return cmp.Or(shorten(err.Error(), wire.MaxRunError), "its writer has failed")
}

// shorten returns at most limit bytes of a text, in valid UTF-8.
func shorten(text string, limit int) string {
	text = strings.ToValidUTF8(text, "?")
	return strings.ToValidUTF8(text[:min(len(text), limit)], "")
}

// update sends the run's state and notes the answer. It returns an error if the run has ended,
// which is errRunComplete after a success.
func (r *Run) update(wait time.Duration, untilDone *int64) error {
	_, err := r.ask(wait, func(in *wire.UpdateRun) { in.UntilDone = untilDone })
	return err
}

// ask is like update, for a request that is amended.
func (r *Run) ask(wait time.Duration, amend func(*wire.UpdateRun)) (wire.Run, error) {
	r.mu.Lock()
	in := r.request
	r.mu.Unlock()
	amend(&in)
	now, err := r.client.updateRun(r.ctx, r.source, in, wait)
	if err != nil {
		return now, err
	}

	r.noteLoss(in, now)
	return now, r.note(now)
}

func (r *Run) note(now wire.Run) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	before := r.state
	if before.State == wire.RunRunning {
		now.Done = max(now.Done, before.Done)
	}
	if before.State != wire.RunEnded {
		r.state, r.request.Clusters = now, now.Clusters
	}
	switch {
	case r.state.Error != "":
		return runFailure(r.source, r.state.Error)
	case r.state.State == wire.RunEnded:
		return errRunComplete
	}
	changed := before.State == "" || !slices.Equal(now.Missing, before.Missing)
	lacksGroup := len(now.Missing) > 0 || (now.State == wire.RunWaiting && len(now.Unread) == 0)
	if changed && r.opts.Waiting != nil && lacksGroup {
		r.opts.Waiting(now.Missing)
	}
	if r.opts.AwaitReaders != nil && len(now.Unread) > 0 && !slices.Equal(now.Unread, before.Unread) {
		r.opts.AwaitReaders(now.Unread)
	}
	return nil
}

func (c *Client) updateRun(ctx context.Context, source wire.SourceID, in wire.UpdateRun, wait time.Duration) (run wire.Run, err error) {
	r, limit := newRequest(http.MethodPut, runsPath).at(source).waiting(wait).json(in), runUnreachableTimeout
	if r.ownIDs = true; len(in.Clusters) == 0 && wait == 0 {
		limit = c.cfg.RetryFor
	}
	body, err := c.sendFor(ctx, r, limit)
	if err == nil && json.Unmarshal(body, &run) != nil {
		err = wire.Errorf(wire.CodeInternal, "cannot read the answer to %s %s", r.method, r.path)
	}
	return run, err
}

// store stores a batch in order, and ends the run if that fails.
func (r *Run) store(ctx context.Context, batch []ingest.Frame) ([]ingest.Result, error) {
	r.progress.settled.Lock()
	defer r.progress.settled.Unlock()
	pauses := newBackoff(runPutTimeout, maxPause)
	var duplicates int64
	for {
		results, err := r.send(ctx, batch)
		for _, result := range results {
			if result.Error != nil && err == nil {
				err = result.Error
			}
			if result.Error != nil || result.Frame == "" {
				break
			}
			if !r.count(batch[0], result) {
				duplicates++
			}
			if r.opts.Progress != nil || r.opts.Finished != nil {
				r.progress.names = append(r.progress.names, string(result.Frame))
			}
			batch = batch[1:]
		}
		if len(batch) == 0 {
			if err = r.countDuplicates(duplicates); err != nil {
				r.stop(err)
			}
			return nil, err
		}
		if r.opts.Stalled != nil && isTemporary(err) && ctx.Err() == nil {
			r.opts.Stalled(err)
		}
		if !isTemporary(err) || !pauses.next(ctx, 1, 0) {
			err = fmt.Errorf("cannot store a frame: %w", err)
			r.stop(err)
			return nil, err
		}
	}
}

// send sends a batch unless ctx has ended. A batch that is on its way may still arrive afterwards.
func (r *Run) send(ctx context.Context, batch []ingest.Frame) ([]ingest.Result, error) {
	r.storing.Lock()
	defer r.storing.Unlock()
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	sending, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(closeTimeout, cancel) })()
	return r.client.Ingest(sending, r.source, batch, IngestOptions{Level: r.opts.Level})
}
