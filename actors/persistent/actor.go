package persistent

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/framedb/framedb/actors/round"
	"github.com/framedb/framedb/actors/sweep"
	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/internal/lib/crashlog"
)

// Storage is the actor of one persistent instance. A restart loses its fields, so lasting
// state belongs in the Record.
type Storage struct {
	cfg  Config
	loop *round.Loop[struct{}]
}

// New returns an actor that starts its first round when it receives actor.Started.
func New(cfg Config) *Storage {
	w := worker{cfg: cfg, now: time.Now}
	return &Storage{cfg: cfg, loop: round.New(round.Config[struct{}]{
		Context: cfg.Context, Jobs: cfg.Jobs, Begin: cfg.Begin, What: fmt.Sprintf("persistent instance %q", cfg.ID), Record: cfg.Record.Record,
		Pauses: cfg.Timing.Pauses(), Observe: cfg.Observer.Round, Logger: cfg.Logger,
		Do: func(ctx context.Context) (none struct{}, _ round.Outcome) {
			w.ctx = ctx // no race: the record's turn allows only one round at a time
			return none, w.round(ctx)
		},
	})}
}

// Receive never blocks: a round runs in a goroutine, one at a time.
func (s *Storage) Receive(c actor.Context) {
	if _, starts := c.Message().(*actor.Started); starts && s.cfg.Objects != nil {
		task.Spawn(c, crashlog.Sweeper, func() actor.Actor {
			return sweep.New(sweep.Config{
				Context: s.cfg.Context, Jobs: s.cfg.Jobs, ID: s.cfg.ID, Objects: s.cfg.Objects,
				Every: cmp.Or(s.cfg.Timing.Sweep, sweep.DefaultEvery), QuickEvery: sweep.DefaultQuickEvery, Logger: s.cfg.Logger,
			})
		})
	}
	s.loop.Receive(c)
}
