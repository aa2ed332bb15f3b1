// Package sweep periodically frees the expired and unreachable objects of one instance. It
// runs on the instance's owner.
package sweep

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/framedb/framedb/actors/internal/job"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// DefaultEvery is the pause between two sweeps.
const DefaultEvery = 10 * time.Minute

// Objects sweeps the objects of an in-memory or persistent instance. Each sweep does a
// bounded amount of work.
type Objects interface {
	Sweep(ctx context.Context, id wire.FrameDBID) (objects.Swept, error)
}

// Config configures a Sweeper.
type Config struct {
	// Context cancels all sweeps. Jobs tracks their goroutines.
	Context context.Context
	Jobs    *sync.WaitGroup

	ID      wire.FrameDBID
	Objects Objects
	Every   time.Duration
	Logger  *slog.Logger
}

type (
	due   struct{}
	swept struct{ by *Sweeper }
)

// These messages may arrive after the actor has stopped.
func (due) IgnoreDeadLetterLogging()   {}
func (swept) IgnoreDeadLetterLogging() {}

// Sweeper is the actor that sweeps one instance. It needs no lease, because concurrent
// sweeps are harmless.
type Sweeper struct {
	cfg   Config
	jobs  *job.Jobs
	timer *time.Timer
}

// New returns a Sweeper that schedules its first sweep when it receives actor.Started.
func New(cfg Config) *Sweeper { return &Sweeper{cfg: cfg} }

// Receive never blocks: a sweep runs in a goroutine, one at a time.
func (s *Sweeper) Receive(c actor.Context) {
	s.jobs.Receive(c)
	switch msg := c.Message().(type) {
	case *actor.Started:
		s.jobs = job.Start(s.cfg.Context, c, s.cfg.Jobs)
		s.rest(c, rand.N(s.cfg.Every+1)) // spread the sweeps of different instances
	case *actor.Stopping, *actor.Restarting:
		s.timer.Stop()
	case due:
		root, self := c.ActorSystem().Root, c.Self()
		s.jobs.Go(func(context.Context) {
			s.sweep()
			root.Send(self, swept{s})
		})
	case swept:
		if msg.by == s { // ignore sweeps from before a restart
			s.rest(c, s.cfg.Every)
		}
	}
}

func (s *Sweeper) rest(c actor.Context, pause time.Duration) {
	root, self := c.ActorSystem().Root, c.Self()
	s.timer = time.AfterFunc(pause, func() { root.Send(self, due{}) })
}

func (s *Sweeper) sweep() {
	ctx, cancel := context.WithTimeout(s.jobs.Context(), s.cfg.Every)
	defer cancel()
	s.cfg.Logger.Debug("sweeping objects", "framedb_id", s.cfg.ID)
	freed, err := s.cfg.Objects.Sweep(ctx, s.cfg.ID)
	switch {
	case s.jobs.Context().Err() != nil:
	case err != nil:
		s.cfg.Logger.Warn("objects could not be swept, will try again", "framedb_id", s.cfg.ID, "in", s.cfg.Every, "err", err)
	case freed != objects.Swept{}:
		s.cfg.Logger.Info("objects were swept", "framedb_id", s.cfg.ID,
			"expired", freed.Expired, "uploads", freed.Uploads, "chunks", freed.Chunks, "stale", freed.Stale)
	}
}
