package demo

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// groupSize is how many consumers each group has.
const groupSize = 2

// groups are the consumer groups of a run.
var groups = [...]wire.GroupName{"demo-detector", "demo-recorder"}

// readers is the number of reading programs: all consumers, plus one reader of plain Redis
// per consumer.
const readers = 2 * len(groups) * groupSize

// eventTimeout is how long a run waits for the next event. Until the writer is ready it waits
// ten times as long, because the writer first encodes its pictures.
const eventTimeout = 30 * time.Second

// run holds the programs of a run and their events. Only one goroutine uses it.
type run struct {
	Options
	part     Part // what all programs have in common
	messages chan message
	started  []*program
	running  int  // number of running programs
	ready    int  // number of readers that are ready
	writing  bool // the writer is ready
	written  bool // the writer has ended

	framedb, redis *tally
	eventTimeout   time.Duration
}

func newRun(o Options, tag wire.NodeTag, id uint64) *run {
	return &run{
		Options: o, messages: make(chan message, 1000), framedb: newTally(), redis: newTally(), eventTimeout: eventTimeout,
		part: Part{Source: o.Source, NodeTag: tag, Run: id, Input: o.Input, Frames: o.Frames, FPS: o.FPS},
	}
}

// do runs the programs and checks for leftover keys. An aborted run has no report.
func (r *run) do(ctx context.Context, s store) (Report, error) {
	if err := r.play(ctx); err != nil {
		for _, p := range r.started {
			p.kill()
		}
		err = errors.Join(err, r.end())
		_, sweepErr := r.sweep(ctx, s, 0)
		return Report{}, errors.Join(err, sweepErr)
	}
	left, err := r.sweep(ctx, s, lastAckWait)
	return r.report(left), errors.Join(err, r.end())
}

// play returns when each group has every frame, or when no more events arrive.
func (r *run) play(ctx context.Context) error {
	r.Note(fmt.Sprintf("starting %d groups of %d consumers, and as many readers of plain Redis", len(groups), groupSize))
	for _, role := range []Role{RoleConsumer, RoleRedisReader} {
		for _, g := range groups {
			for i := range groupSize {
				if err := r.start(role, g, i); err != nil {
					return err
				}
			}
		}
	}
	for !r.written || !r.framedb.complete() || !r.redis.complete() {
		silence := 10 * eventTimeout
		if r.writing {
			silence = r.eventTimeout
		}
		select {
		case s := <-r.messages:
			if err := r.handle(s); err != nil && ctx.Err() == nil {
				return err
			}
		case <-time.After(silence):
			if !r.writing {
				return wire.Errorf(wire.CodeUnavailable, "the demo did not start within %v: %d of %d readers are ready", silence, r.ready, readers)
			}
			return nil // the missing frames count as lost
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

func (r *run) start(role Role, group wire.GroupName, index int) error {
	part := r.part
	part.Role, part.Group, part.Index = role, group, index
	p, err := start(r.Program, part, r.messages)
	if err != nil {
		return err
	}
	r.running++
	r.started = append(r.started, p)
	return nil
}

// handle processes one message.
func (r *run) handle(s message) error {
	switch e := s.event; {
	case s.ended:
		r.running--
		if s.program.killed {
			return nil
		}
		if s.program.part.Role != RoleWriter {
			return errors.Join(s.err, wire.Errorf(wire.CodeInternal, "%s ended too early", s.program.part))
		}
		r.written = true
		return s.err
	case e.Holding:
		r.Note("killed " + s.program.part.String())
		return s.program.kill()
	case e.Ready && s.program.part.Role == RoleWriter:
		r.Note(fmt.Sprintf("writing %d frames at %d/s", r.Frames, r.FPS))
		r.writing = true
	case e.Ready:
		if r.ready++; r.ready == readers {
			return r.start(RoleWriter, "", 0)
		}
	case e.Redis:
		r.redis.add(s.program.part, e)
	default:
		r.framedb.add(s.program.part, e)
		r.Progress(len(r.framedb.written), r.framedb.received(), r.Frames)
	}
	return nil
}

// end asks all programs to exit, and waits for them.
func (r *run) end() error {
	late := time.AfterFunc(exitWait, func() {
		for _, p := range r.started {
			p.cmd.Process.Kill()
		}
	})
	defer late.Stop()
	for _, p := range r.started {
		p.stdin.Close()
	}
	var errs []error
	for r.running > 0 {
		if s := <-r.messages; s.ended {
			if r.running--; !s.program.killed {
				errs = append(errs, s.err)
			}
		}
	}
	return errors.Join(errs...)
}
