package client

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// Consume configures a [Consumer].
type Consume struct {
	// Sources are names, or patterns with * ? and [a-z]. Matching sources that are mapped
	// later are added automatically.
	Sources []string
	// Group names the consumer group. Each group receives every frame and divides the frames
	// among its consumers. If Group is empty, the consumer gets a private group that ends when
	// the consumer leaves.
	Group wire.GroupName
	// Size is the size to read, "<W>x<H>". The default is the largest.
	Size string
	// KeepLast bounds the frames of a source that wait for the group. Older ones are dropped
	// and counted in Frame.Dropped. The default is the group's. A new group has 1, which always
	// delivers the newest frame.
	KeepLast int
	// Last is the number of already written frames that a new group starts with. The source's
	// history limits it (framedb source map --history; one frame by default).
	Last int
	// Spread lets several consumers process frames of one source concurrently. By default,
	// each source is assigned to one consumer, which receives its frames in order.
	Spread bool
	// NoSpread turns Spread off in a group that has it. With neither, the group keeps its setting.
	NoSpread bool
	// NodeTag selects among a source's mappings. The default is the mapping on the agent's
	// node, or else the first.
	NodeTag wire.NodeTag
	// AckWithin is how long the program may work on a frame. After that, its frames and
	// sources are reassigned within the group until it requests frames again. A value that is
	// too low causes duplicate work. The default is no limit.
	AckWithin time.Duration
	// Forward makes the group a stage, whose consumers may call [Frame.Forward]. All consumers of a
	// stage must set it. The group must have a name without a dot.
	Forward bool
	// ManualAck requires a call to [Frame.Ack] for each frame. By default, requesting the next
	// frame or batch acknowledges the previous one.
	ManualAck bool
	// UntilEnd ends the consumer when each of its sources has had the end of a run, and it is not
	// within a further one; see [Client.Run]. Its loops then return, and Take returns io.EOF. If a
	// run has failed, both give an ErrRunFailed instead. A run ends only when the group has
	// acknowledged its last frame.
	UntilEnd bool
	// OnNote gets the agent's warnings, such as why the consumer waits, or that frames lack its Size.
	// It may be called from any goroutine, and must not block or use the consumer. By default,
	// they go to Config.Logger.
	OnNote func(note string)
}

// Consumer receives the frames of a group. Each request for frames acknowledges the
// previous ones, unless Consume.ManualAck is set. Unacknowledged frames return to the
// group on Close or when the program exits. Only one goroutine may request frames, but any
// may call Ack and Nack.
//
// A frame fails when it is returned for the third time, by Nack, by leaving a loop, by
// Close or by a crash. To stop without blaming the frames, cancel the context of
// [Client.Consume] and then call Close. A cancellation with a cause of its own, such as
// the error of an errgroup, does not count as such a stop.
//
// Delivery is at least once: after a failure, a frame may arrive again with the same ID.
type Consumer struct {
	client *Client
	spec   wire.Consume
	manual bool
	ends   *runEnds // nil without UntilEnd
	note   func(string)

	ctx  context.Context // ends with Close
	stop context.CancelCauseFunc

	reconnector sync.WaitGroup
	connecting  chan struct{} // a cancelable lock for connect

	mu       sync.Mutex
	conn     *consumerConn     // guarded by mu; nil when there is none
	former   []*consumerConn   // guarded by mu; abandoned, and closed once there is a new one
	idle     bool              // guarded by mu; a loop has ended, and no frame was requested since
	held     map[string]*Frame // guarded by mu; frames without a confirmed acknowledgement
	greeting wire.Consuming    // guarded by mu: of the latest connection
	resumed  bool              // guarded by mu; there was a connection before
	last     []string          // guarded by mu: to be acknowledged by the next request
}

// Consume joins a consumer group, which receives every frame written after the call
// returns. The consumer runs until ctx ends or it is closed. If its agent fails, it
// connects to another one, and keeps its frames if that takes less than ten seconds. It
// returns to the agent on its own machine as soon as that is ready.
//
// A named group takes the settings that the call gives. While it has consumers with other ones,
// Consume waits for them to stop, or for ctx to end.
//
// Errors: ErrNotFound (a source has no mapping), ErrConflict (a source does not have
// groups enabled, or the group is a stage and Forward is not set), ErrInvalidArgument,
// ErrUnavailable.
func (c *Client) Consume(ctx context.Context, in Consume) (*Consumer, error) {
	spec := wire.Consume{
		Consumer: rand.Text(), Sources: in.Sources, Group: in.Group, Size: in.Size, KeepLast: in.KeepLast, Last: in.Last,
		Spread: in.Spread, Forward: in.Forward, NodeTag: in.NodeTag, AckWithin: in.AckWithin.Milliseconds(), Client: fmt.Sprintf("pid %d", os.Getpid()),
	}
	if in.Spread && in.NoSpread {
		return nil, wire.InField("spread", wire.Errorf(wire.CodeInvalidArgument, "set Spread or NoSpread, not both"))
	}
	if in.KeepLast == 1 {
		spec.Explicit = append(spec.Explicit, "keep_last")
	}
	if in.NoSpread {
		spec.Explicit = append(spec.Explicit, "spread")
	}
	if err := spec.Validate(); err != nil {
		return nil, err
	}
	consumer := &Consumer{client: c, spec: spec, manual: in.ManualAck, held: map[string]*Frame{}, connecting: make(chan struct{}, 1)}
	consumer.note = in.OnNote
	if in.OnNote == nil {
		consumer.note = func(note string) { c.log.Warn(note, "group", in.Group) }
	}
	if in.UntilEnd {
		consumer.ends = &runEnds{failures: map[wire.SourceID]error{}}
	}
	consumer.ctx, consumer.stop = context.WithCancelCause(ctx)
	if _, err := consumer.connect(ctx, c.cfg.RetryFor); err != nil {
		consumer.stop(errConsumerClosed)
		return nil, err
	}
	for _, note := range consumer.Notes() {
		consumer.note(note)
	}
	consumer.reconnector.Go(consumer.keepConnected)
	return consumer, nil
}

// Consume calls [Client.Consume].
func (db *FrameDB) Consume(ctx context.Context, in Consume) (*Consumer, error) {
	if err := db.checkOpen(); err != nil {
		return nil, err
	}
	return db.client.Consume(ctx, in)
}

// Notes returns the agent's warnings, for example about a pattern that matches no source
// yet.
func (c *Consumer) Notes() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.greeting.Notes
}

// KeepLast returns the group's keep_last as of the latest connection to an agent. That of a
// permanent group overrides Consume.KeepLast.
func (c *Consumer) KeepLast() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return cmp.Or(c.greeting.KeepLast, c.spec.KeepLast, 1)
}

// closeTimeout bounds how long Close looks for an agent to notify. If Close finds no
// agent, the frames are reassigned when the consumer expires.
const closeTimeout = 2 * time.Second

var errConsumerClosed = errors.New("the consumer is closed")

// isOrderlyStop reports whether ctx has ended for a reason other than an error of the program.
func isOrderlyStop(ctx context.Context) bool {
	cause := context.Cause(ctx)
	return errors.Is(cause, context.Canceled) || errors.Is(cause, context.DeadlineExceeded)
}

// ended returns an error if the consumer's context has ended or it is closed.
func (c *Consumer) ended() error {
	if errors.Is(context.Cause(c.ctx), errConsumerClosed) {
		return wire.Errorf(wire.CodeUnavailable, "%v", errConsumerClosed)
	}
	return c.ctx.Err()
}

// Close leaves the group and returns all unacknowledged frames to it. Their deliveries
// count, unless the context of [Client.Consume] has ended.
func (c *Consumer) Close() error {
	ctx, cancel := context.WithTimeout(c.ctx, closeTimeout)
	c.connect(ctx, forever)
	cancel()
	c.stop(errConsumerClosed)
	c.reconnector.Wait()
	c.connecting <- struct{}{}
	defer func() { <-c.connecting }()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.conn != nil {
		if isOrderlyStop(c.ctx) {
			c.conn.notify(wire.ConsumeRequest{Nack: []string{wire.AllFrames}, Unused: true}, closeTimeout)
		}
		c.former, c.conn = append(c.former, c.conn), nil
	}
	c.closeFormerLocked()
	for id, f := range c.held {
		f.forget()
		delete(c.held, id)
	}
	return nil
}

// All returns an iterator over the consumer's frames. If the consumer ends or fails, it
// yields one error and stops. Breaking out of the loop returns the current frame to the
// group, unless ManualAck is set. A second after the loop has ended, the consumer's sources
// go to others of its group, until it requests frames again.
func (c *Consumer) All() iter.Seq2[*Frame, error] {
	return func(yield func(*Frame, error) bool) {
		for batch, err := range c.Batches(1, 0) {
			if err != nil {
				yield(nil, err)
				return
			}
			if !yield(batch[0], nil) {
				return
			}
		}
	}
}

// Batches is like [Consumer.All], but yields up to n frames at a time, taken round-robin
// from the sources. A batch is yielded when it is full, or when the linger time has passed
// since its first frame. With a KeepLast of 1, it has at most one frame of each source.
func (c *Consumer) Batches(n int, linger time.Duration) iter.Seq2[[]*Frame, error] {
	return func(yield func([]*Frame, error) bool) {
		defer c.declareIdle()
		for {
			batch, err := c.take(c.ctx, n, linger)
			if err != nil {
				if err != io.EOF {
					yield(nil, err)
				}
				return
			}
			if !yield(batch, nil) {
				c.releaseHeld()
				return
			}
		}
	}
}

// releaseHeld releases to the group, for redelivery, the frames that the next request would
// have acknowledged.
func (c *Consumer) releaseHeld() {
	c.mu.Lock()
	last := c.last
	c.last = nil
	c.mu.Unlock()
	if len(last) > 0 {
		c.ackOrNack(c.ctx, wire.ConsumeRequest{Nack: last, Unused: isOrderlyStop(c.ctx)}) // on failure, they return when the consumer expires
	}
}

// declareIdle tells the agent that the program has stopped asking for frames.
func (c *Consumer) declareIdle() {
	c.mu.Lock()
	conn := c.conn
	c.idle = true
	c.mu.Unlock()
	if conn != nil {
		conn.notify(wire.ConsumeRequest{Idle: true}, 0)
	}
}

// Take returns up to n waiting frames. It blocks until there is at least one.
//
// Errors: the context's error if no frame arrives in time, or the consumer's context has
// ended; ErrTooLarge (with ManualAck:
// more than max(64, 4n) frames would be unacknowledged); ErrConflict (the group now has
// different settings); ErrUnavailable (the consumer is closed); io.EOF and ErrRunFailed (see
// Consume.UntilEnd).
func (c *Consumer) Take(ctx context.Context, n int) ([]*Frame, error) { return c.take(ctx, n, 0) }

// longestWait is how long an agent waits before it reports that there is no frame. This
// distinguishes an idle camera from a dead agent.
const longestWait = 10 * time.Second

func (c *Consumer) take(ctx context.Context, n int, linger time.Duration) ([]*Frame, error) {
	if n < 1 || n > wire.MaxTake {
		return nil, wire.InField("n", wire.Errorf(wire.CodeInvalidArgument, "%d is out of range: give 1 to %d", n, wire.MaxTake))
	}
	waiting := ctx
	if ctx != c.ctx {
		var cancel context.CancelFunc
		waiting, cancel = context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(c.ctx, cancel)()
	}
	for c.ctx.Err() == nil {
		c.mu.Lock()
		r := wire.ConsumeRequest{Ack: slices.Clone(c.last), Take: n, Wait: longestWait.Milliseconds(), Linger: linger.Milliseconds()}
		c.idle = false
		c.mu.Unlock()
		if ended := c.ends.result(); ended != nil {
			if len(r.Ack) > 0 {
				return nil, cmp.Or(c.ackOrNack(waiting, wire.ConsumeRequest{Ack: r.Ack}), ended)
			}
			return nil, ended
		}
		got, err := c.request(waiting, r)
		switch {
		case c.ctx.Err() != nil:
			c.release(got.frames)
		case err != nil || len(got.frames) > 0:
			return got.frames, err
		case ctx.Err() != nil:
			return nil, ctx.Err()
		}
	}
	c.releaseHeld() // the cancellation may have interrupted the work on them
	return nil, cmp.Or(ctx.Err(), c.ended())
}

// release returns frames that the program has not seen.
func (c *Consumer) release(undelivered []*Frame) {
	r := wire.ConsumeRequest{Unused: true}
	for _, f := range undelivered {
		r.Nack = append(r.Nack, f.ID)
	}
	if len(undelivered) > 0 {
		c.ackOrNack(c.ctx, r) // on failure, they return when the consumer expires
	}
}

// ackOrNack acknowledges or returns frames.
func (c *Consumer) ackOrNack(ctx context.Context, r wire.ConsumeRequest) error {
	_, err := c.request(ctx, r)
	return err
}

// request retries r until it is applied. Retries are safe because a repeated
// acknowledgement has no effect.
func (c *Consumer) request(ctx context.Context, r wire.ConsumeRequest) (consumerResult, error) {
	pauses, ending := newBackoff(forever, maxPause), c.heldIn(r)
	for {
		conn, err := c.connect(ctx, forever)
		if err != nil {
			return consumerResult{}, err
		}
		got, err := conn.roundTrip(ctx, r)
		if _, broken := errors.AsType[*transportError](err); broken {
			c.drop(conn, err)
			if ctx.Err() != nil {
				return consumerResult{}, ctx.Err()
			}
			continue
		}
		if err == nil {
			if c.updateHeld(conn, ending, got.frames) {
				return got, nil
			}
			continue
		}
		if !isTemporary(wire.AsError(err)) {
			return consumerResult{}, err
		}
		c.client.log.Info("consumer request failed; retrying", "group", c.spec.Group, "err", err)
		if !pauses.next(ctx, 1, 0) {
			return consumerResult{}, ctx.Err()
		}
	}
}

// heldIn lists the held frames that r finishes. Call it before sending r,
// because another goroutine may receive the same ID again before the response.
func (c *Consumer) heldIn(r wire.ConsumeRequest) (list []*Frame) {
	c.mu.Lock()
	defer c.mu.Unlock()
	ids := slices.Concat(r.Ack, r.Nack)
	if r.Forward != nil {
		ids = append(ids, r.Forward.ID)
	}
	for _, id := range ids {
		if f := c.held[id]; f != nil {
			list = append(list, f)
		}
	}
	return list
}

// updateHeld updates the set of held frames after a request. It discards the answer and reports
// false if conn is out of use, because the next agent is not told about these frames.
func (c *Consumer) updateHeld(conn *consumerConn, ended, got []*Frame) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.conn != conn {
		forgetAll(got)
		return false
	}
	for _, f := range ended {
		if f.forget(); c.held[f.ID] == f {
			delete(c.held, f.ID)
		}
	}
	c.last = slices.DeleteFunc(c.last, func(id string) bool { return c.held[id] == nil })
	for _, f := range got {
		f.from, f.Origin = c, cmp.Or(f.ConsumedFrame.Origin, f.Source)
		c.held[f.ID] = f
		if !c.manual {
			c.last = append(c.last, f.ID)
		}
	}
	return true
}
