// Package round is the reconciliation loop shared by the actors of clusters and persistent
// instances. Rounds run one at a time. The pause between them is shorter while there is
// work to do, and Poke skips it.
package round

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"runtime/debug"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

// Outcome is the result of a round.
type Outcome struct {
	// Err is set if this node may not act, the observation failed or the report was not
	// stored.
	Err error
	// Untold is the reason why the report was not stored.
	Untold error
	// Gone means that this node no longer owns the item in this epoch.
	Gone bool
	// Ready means that the item is healthy, and Acted that the round took an action.
	Ready, Acted bool
	// Idle means that the round was left out. Idle items pause longer, and wake the process together.
	Idle bool
	// Within bounds the pause of a healthy item, unless it is 0.
	Within time.Duration
}

// idleFactor is the pause of an idle item, as a multiple of Pauses.Ready.
const idleFactor = 3

// Pauses holds the delays between rounds.
type Pauses struct {
	Ready, Unready time.Duration
	// Acted is the delay after an action. It doubles up to Unready while consecutive rounds
	// act.
	Acted time.Duration
}

// Config configures a Loop.
type Config[T any] struct {
	// Context cancels all rounds. Jobs tracks their goroutines.
	Context context.Context
	Jobs    *sync.WaitGroup
	// Begin is when the first round may begin.
	Begin time.Time
	// What names the item in messages, for example `cluster "c1"`.
	What   string
	Record *Record
	Pauses Pauses
	// Do runs one round in its own goroutine, with the record's turn held. A panic in Do is
	// raised again in the actor.
	Do func(context.Context) (T, Outcome)
	// Observe receives the duration and the error of each round.
	Observe func(elapsed time.Duration, err error)
	Logger  *slog.Logger
}

// Loop runs an actor's rounds; the actor passes every message to it. A restart loses its
// fields, so lasting state belongs in the Record.
type Loop[T any] struct {
	cfg Config[T]

	ctx     context.Context
	cancel  context.CancelFunc
	timer   *time.Timer
	running bool
	rerun   bool
	pause   time.Duration // the delay to use the next time a round takes an action
}

type (
	poke             struct{} // someone saw a change
	tick             struct{} // the pause is over
	roundDone[T any] struct { // a round ended
		loop   *Loop[T]
		result T
		Outcome
		crash any // the panic value, if any
	}
)

// These messages may arrive after the actor has stopped.
func (poke) IgnoreDeadLetterLogging()         {}
func (tick) IgnoreDeadLetterLogging()         {}
func (roundDone[T]) IgnoreDeadLetterLogging() {}

// New returns a loop that starts its first round when it receives actor.Started.
func New[T any](cfg Config[T]) *Loop[T] {
	return &Loop[T]{cfg: cfg, pause: cfg.Pauses.Acted}
}

// Receive handles a message without blocking. It returns a result and true if a round has
// finished and the node still owns the item.
func (l *Loop[T]) Receive(c actor.Context) (result T, ended bool) {
	switch msg := c.Message().(type) {
	case *actor.Started:
		l.ctx, l.cancel = context.WithCancel(l.cfg.Context)
		root, self := c.ActorSystem().Root, c.Self()
		l.cfg.Record.onPoke(func() { root.Send(self, poke{}) })
		l.run(c)
	case *actor.Stopping, *actor.Restarting:
		l.stop()
	case poke:
		l.cfg.Record.clearPoke()
		l.run(c)
	case tick:
		l.run(c)
	case roundDone[T]:
		return msg.result, l.finish(c, msg)
	}
	return result, false
}

func (l *Loop[T]) stop() {
	l.cfg.Record.onPoke(nil)
	l.cancel()
	if l.timer != nil {
		l.timer.Stop()
	}
}

func (l *Loop[T]) run(c actor.Context) {
	if l.running {
		l.rerun = true
		return
	}
	if l.timer != nil {
		l.timer.Stop()
	}
	if wait := time.Until(l.cfg.Begin); wait > 0 {
		l.runIn(c, wait)
		return
	}
	l.running, l.rerun = true, false
	root, self := c.ActorSystem().Root, c.Self()
	l.cfg.Jobs.Go(func() { root.Send(self, l.job()) })
}

func (l *Loop[T]) runIn(c actor.Context, wait time.Duration) {
	root, self := c.ActorSystem().Root, c.Self()
	l.timer = time.AfterFunc(wait, func() { root.Send(self, tick{}) })
}

// job runs one round. It may have to wait briefly for a canceled round from before a
// restart.
func (l *Loop[T]) job() (end roundDone[T]) {
	end.loop = l
	release, err := l.cfg.Record.turn.Take(l.ctx)
	if err != nil {
		return end
	}
	defer release()
	waiting := l.cfg.Record.takeWaiting()
	start := time.Now()
	defer func() {
		if end.crash = recover(); end.crash != nil {
			end.Err = wire.Errorf(wire.CodeUnavailable, "the round of %s crashed: %v", l.cfg.What, end.crash)
			l.cfg.Logger.Error("a round crashed", "of", l.cfg.What, "panic", end.crash, "stack", string(debug.Stack()))
		}
		l.cfg.Observe(time.Since(start), end.Err)
		answer(waiting, l.answer(end.Outcome))
	}()
	end.result, end.Outcome = l.cfg.Do(l.ctx)
	l.cfg.Record.recordReport(end.Untold)
	return end
}

// answer returns the error for callers that wait for the round.
func (l *Loop[T]) answer(o Outcome) error {
	switch {
	case o.Err != nil:
		return fmt.Errorf("%w: %s: %w", wire.ErrUnavailable, l.cfg.What, o.Err)
	case o.Gone:
		return wire.Errorf(wire.CodeNotFound, "%s is no longer owned by this node", l.cfg.What)
	}
	return nil
}

func (l *Loop[T]) finish(c actor.Context, end roundDone[T]) (keepRunning bool) {
	if end.loop != l {
		return false // from before a restart
	}
	l.running = false
	if end.crash != nil {
		panic(end.crash)
	}
	if end.Gone || l.ctx.Err() != nil {
		return false // the node actor will stop this actor
	}
	if end.Err != nil {
		l.cfg.Logger.Warn("a round failed", "of", l.cfg.What, "err", end.Err)
	}
	if l.rerun {
		l.run(c)
	} else {
		l.runIn(c, l.next(end.Outcome))
	}
	return true
}

// next returns the pause before the next round. Jitter of 10% keeps actors from running in
// lockstep.
func (l *Loop[T]) next(o Outcome) time.Duration {
	p := l.cfg.Pauses
	if o.Idle {
		return retry.NextTick(idleFactor * p.Ready)
	}
	if o.Err == nil && o.Acted {
		pause := l.pause
		l.pause = min(2*l.pause, p.Unready)
		return pause
	}
	l.pause = p.Acted
	pause := p.Unready
	if o.Ready && o.Err == nil {
		pause = p.Ready
	}
	if o.Within > 0 && o.Within < pause {
		return o.Within
	}
	return pause - pause/10 + rand.N(pause/5+1)
}
