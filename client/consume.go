package client

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/framedb/framedb/client/sharedmem"
	"github.com/framedb/framedb/client/wire"
)

// Consume says which frames a consumer gets, and how.
type Consume struct {
	// Sources are names, or patterns with * ? and [a-z]. Sources that are mapped
	// later join by themselves.
	Sources []string
	// Group is the consumer group: each group gets every frame, and its consumers
	// share them. Without one the consumer gets every frame, and what waits for it
	// ends with it.
	Group wire.GroupName
	// Size is the one that is read, "<W>x<H>"; empty is the largest.
	Size string
	// KeepLast is how many frames of a source may wait for the group; then the oldest
	// are dropped, and Frame.Dropped tells. Default 1: always the newest frame. All
	// consumers of a group give the same.
	KeepLast int
	// Last is how many frames that were written before a new group begins with, as far
	// as the source's history has them (framedb source map --history; default 1).
	Last int
	// Spread lets several consumers have frames of one source at the same time. Without
	// it each source belongs to one consumer of the group, which gets its frames in
	// their order.
	Spread bool
	// NodeTag chooses among the node tags that a source is written on. Default: that
	// of the agent's node, else the first.
	NodeTag wire.NodeTag
	// AckWithin is how long the program may work on a frame. Then its frames and sources go
	// to others of the group, until it asks for frames again. Default: for ever, while it
	// is connected. A bound that is too short makes others repeat the work of slow ones.
	AckWithin time.Duration
	// ManualAck leaves acknowledging to Frame.Ack. Without it, asking for the next
	// frame or batch acknowledges the last one.
	ManualAck bool
}

// Frame is a frame that a consumer was given.
type Frame struct {
	wire.ConsumedFrame
	// Data is valid until the frame is acknowledged or given back, or the consumer is
	// closed: copy what must stay. A write into it ends the program where the frame lies
	// in the node's shared memory, which many programs see.
	Data []byte

	from *Consumer
	view sharedmem.View // of Data; empty if that was copied
	in   *consumerMemory
}

// Age is how long ago the frame was taken.
func (f *Frame) Age() time.Duration { return time.Since(f.Time) }

// Ack says that the group is done with the frame. It is for Consume.ManualAck.
//
// Errors: those of Consumer.Take.
func (f *Frame) Ack(ctx context.Context) error {
	return f.from.end(ctx, wire.ConsumeRequest{Ack: []string{f.ID}})
}

// Nack gives the frame back: a consumer of the group gets it again, at most three
// times in all.
func (f *Frame) Nack(ctx context.Context) error {
	return f.from.end(ctx, wire.ConsumeRequest{Nack: []string{f.ID}})
}

// Consumer gets the frames of a group. Any request for frames acknowledges what the
// former one returned, unless Consume.ManualAck is set; Close, or the end of the
// program, hands back what was not acknowledged. Requests for frames are for one
// goroutine; Ack and Nack for any.
//
// Each frame is delivered at least once: after a failure one may come again, with the
// same ID.
type Consumer struct {
	client *Client
	spec   wire.Consume
	manual bool

	ctx  context.Context // ends with Close
	stop context.CancelFunc

	staying    sync.WaitGroup
	connecting chan struct{} // a lock for connect, whose callers can stop waiting

	mu      sync.Mutex
	line    *consumerLine     // guarded by mu; nil when there is none
	held    map[string]*Frame // guarded by mu; not acknowledged as far as is known
	notes   []string          // guarded by mu
	resumed bool              // guarded by mu; there was a connection before
	last    []string          // guarded by mu: to be acknowledged by the next request
}

// Consume connects a consumer to its group, which gets every frame that is written
// from when it returns. The consumer lasts until ctx ends or Close; it finds another
// agent when its own goes away, and keeps its frames if that takes less than ten
// seconds.
//
// Errors: ErrNotFound (a source has no mapping), ErrConflict (a source is not mapped
// for groups: the message has the command; or the group is in use with another
// KeepLast), ErrInvalidArgument, ErrUnavailable.
func (c *Client) Consume(ctx context.Context, in Consume) (*Consumer, error) {
	spec := wire.Consume{
		Consumer: rand.Text(), Sources: in.Sources, Group: in.Group, Size: in.Size, KeepLast: in.KeepLast, Last: in.Last,
		Spread: in.Spread, NodeTag: in.NodeTag, AckWithin: in.AckWithin.Milliseconds(), Client: fmt.Sprintf("pid %d", os.Getpid()),
	}
	if err := spec.Validate(); err != nil {
		return nil, err
	}
	consumer := &Consumer{client: c, spec: spec, manual: in.ManualAck, held: map[string]*Frame{}, connecting: make(chan struct{}, 1)}
	consumer.ctx, consumer.stop = context.WithCancel(ctx)
	if _, err := consumer.connect(ctx, c.cfg.RetryFor); err != nil {
		consumer.stop()
		return nil, err
	}
	consumer.staying.Go(consumer.stay)
	return consumer, nil
}

// stay connects again when the connection breaks, also while nothing is asked for: the
// frames that the consumer holds would go to others.
func (c *Consumer) stay() {
	for {
		line, err := c.connect(c.ctx, forEver)
		if err != nil {
			return // the next request finds out why
		}
		select {
		case <-line.broken:
			c.drop(line, line.err)
		case <-c.ctx.Done():
			return
		}
	}
}

// Consume is [Client.Consume].
func (db *FrameDB) Consume(ctx context.Context, in Consume) (*Consumer, error) {
	if err := db.live(); err != nil {
		return nil, err
	}
	return db.client.Consume(ctx, in)
}

// Notes say what may surprise, such as a pattern that matches no source yet.
func (c *Consumer) Notes() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.notes
}

// closeTimeout bounds the time in which a consumer without an agent finds one to tell that
// it ends. If it does not, its frames go to others when it expires.
const closeTimeout = 2 * time.Second

// Close ends the consumer. What it did not acknowledge goes to others of its group.
func (c *Consumer) Close() error {
	ctx, cancel := context.WithTimeout(c.ctx, closeTimeout)
	c.connect(ctx, forEver)
	cancel()
	c.stop()
	c.staying.Wait()
	c.connecting <- struct{}{}
	defer func() { <-c.connecting }()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.line != nil {
		c.line.close()
		c.line = nil
	}
	for id, f := range c.held {
		f.forget()
		delete(c.held, id)
	}
	return nil
}

// All yields frame after frame, for as long as the consumer lasts. What ends the loop
// otherwise gives the last frame back. The last pair holds the error that ended it.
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

// Batches yields up to n frames at once, of several sources in turn: as soon as it has
// n, or linger after the first one. See All.
func (c *Consumer) Batches(n int, linger time.Duration) iter.Seq2[[]*Frame, error] {
	return func(yield func([]*Frame, error) bool) {
		for {
			batch, err := c.take(c.ctx, n, linger)
			if err != nil {
				yield(nil, err)
				return
			}
			if !yield(batch, nil) {
				c.giveBack()
				return
			}
		}
	}
}

// giveBack returns the frames that the next request would have acknowledged.
func (c *Consumer) giveBack() {
	c.mu.Lock()
	last := c.last
	c.last = nil
	c.mu.Unlock()
	if len(last) > 0 && c.ctx.Err() == nil {
		c.end(c.ctx, wire.ConsumeRequest{Nack: last}) // without an agent they go back by themselves
	}
}

// Take returns 1 to n frames: those that wait, else the next one.
//
// Errors: ctx's, when there was none in time; ErrTooLarge (with ManualAck: the consumer
// holds 64 frames, or four times n: acknowledge some); ErrConflict (others use the group
// with other settings now); ErrUnavailable (closed).
func (c *Consumer) Take(ctx context.Context, n int) ([]*Frame, error) { return c.take(ctx, n, 0) }

// longestWait is how long an agent may wait for a frame before it says that there is
// none: so a silent agent is told from a silent camera.
const longestWait = 10 * time.Second

func (c *Consumer) take(ctx context.Context, n int, linger time.Duration) ([]*Frame, error) {
	if n < 1 || n > wire.MaxTake {
		return nil, wire.InField("n", wire.Errorf(wire.CodeInvalidArgument, "%d is out of range: give 1 to %d", n, wire.MaxTake))
	}
	for {
		c.mu.Lock()
		r := wire.ConsumeRequest{Ack: c.last, Take: n, Wait: longestWait.Milliseconds(), Linger: linger.Milliseconds()}
		c.mu.Unlock()
		got, err := c.request(ctx, r)
		if err != nil {
			return nil, err
		}
		if len(got) > 0 {
			return got, nil
		}
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
	}
}

// end acknowledges frames, or gives them back.
func (c *Consumer) end(ctx context.Context, r wire.ConsumeRequest) error {
	_, err := c.request(ctx, r)
	return err
}

// request sends a request until an agent has answered it, and Redis has followed it. It is
// harmless to repeat: what was acknowledged is not held any more.
func (c *Consumer) request(ctx context.Context, r wire.ConsumeRequest) ([]*Frame, error) {
	pauses, ending := newPauses(forEver, maxPause), c.ending(r)
	for {
		line, err := c.connect(ctx, forEver)
		if err != nil {
			return nil, err
		}
		got, err := line.ask(ctx, r)
		if _, broken := errors.AsType[*transportError](err); broken {
			c.drop(line, err)
			if ctx.Err() != nil {
				return nil, ctx.Err()
			}
			continue
		}
		if err == nil {
			c.note(ending, got)
			return got, nil
		}
		if !passes(wire.AsError(err)) {
			return nil, err
		}
		c.client.log.Info("the consumer gets no frames for now", "group", c.spec.Group, "err", err)
		if !pauses.next(ctx, 1, 0) {
			return nil, ctx.Err()
		}
	}
}

// ending returns the frames that a request ends. By the time of its answer, another
// goroutine may have received one of them again, under the same ID.
func (c *Consumer) ending(r wire.ConsumeRequest) (list []*Frame) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, id := range slices.Concat(r.Ack, r.Nack) {
		if f := c.held[id]; f != nil {
			list = append(list, f)
		}
	}
	return list
}

// note remembers what the consumer holds after a request.
func (c *Consumer) note(ended, got []*Frame) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, f := range ended {
		if f.forget(); c.held[f.ID] == f {
			delete(c.held, f.ID)
		}
	}
	c.last = slices.DeleteFunc(c.last, func(id string) bool { return c.held[id] == nil })
	for _, f := range got {
		f.from = c
		c.held[f.ID] = f
		if !c.manual {
			c.last = append(c.last, f.ID)
		}
	}
}

// connect returns the connection, or makes one, trying as long as limit says.
func (c *Consumer) connect(ctx context.Context, limit time.Duration) (*consumerLine, error) {
	c.mu.Lock()
	line := c.line
	c.mu.Unlock()
	if line != nil {
		return line, nil
	}
	select {
	case c.connecting <- struct{}{}:
		defer func() { <-c.connecting }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	c.mu.Lock()
	line, hello := c.line, c.spec
	hello.Resumed = c.resumed
	hello.Held = slices.Sorted(maps.Keys(c.held))
	c.mu.Unlock()
	if line != nil {
		return line, nil
	}
	pauses := newPauses(limit, maxPause)
	for {
		if c.ctx.Err() != nil {
			return nil, wire.Errorf(wire.CodeUnavailable, "the consumer is closed")
		}
		tries, after := 1, time.Duration(0)
		agent, err := c.client.agents.current(ctx)
		if err == nil {
			var answer wire.Consuming
			if line, answer, err = dialConsumer(c.ctx, c.client, agent, hello); err == nil {
				c.mu.Lock()
				c.line, c.notes, c.resumed = line, answer.Notes, true
				c.mu.Unlock()
				return line, nil
			}
			var again bool
			if again, after = retryable(err); !again && !passes(wire.AsError(err)) && ctx.Err() == nil {
				return nil, err
			}
			tries = c.client.agents.leave(ctx, agent, err)
		}
		c.client.log.Info("the consumer has no agent", "group", c.spec.Group, "err", err)
		if !pauses.next(ctx, tries, after) {
			return nil, coded(ctx, err, false)
		}
	}
}

// drop forgets a connection that broke.
func (c *Consumer) drop(line *consumerLine, err error) {
	line.close()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.line == line {
		c.line = nil
		c.client.log.Info("the consumer lost its agent and looks for another", "group", c.spec.Group, "err", err)
	}
}

// MarshalJSON leaves the data out.
func (f *Frame) MarshalJSON() ([]byte, error) { return json.Marshal(f.ConsumedFrame) }
