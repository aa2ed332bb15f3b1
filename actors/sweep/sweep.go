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

	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

const (
	// DefaultEvery is the pause between two full sweeps.
	DefaultEvery = 10 * time.Minute
	// DefaultQuickEvery is the pause between two quick sweeps. It determines how soon expired
	// objects are freed.
	DefaultQuickEvery = 5 * time.Second
	// maxFirstDelay spreads the first sweeps of different instances. It is short, because S3
	// lists what older versions stored in a cluster only after a sweep.
	maxFirstDelay = 10 * time.Second
)

// Objects sweeps the objects of an in-memory or persistent instance.
type Objects interface {
	Sweep(ctx context.Context, id wire.FrameDBID) (objects.Swept, error)
}

// QuickObjects also offers a sweep that is cheap if there is nothing to free.
type QuickObjects interface {
	SweepQuickly(ctx context.Context, id wire.FrameDBID) (objects.Swept, error)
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
	// QuickEvery is the pause between quick sweeps, if Objects implements QuickObjects. With
	// 0 there are none.
	QuickEvery time.Duration
}

type (
	sweepDue  struct{}
	sweepDone struct{ sweeper *Sweeper }
)

// These messages may arrive after the actor has stopped.
func (sweepDue) IgnoreDeadLetterLogging()  {}
func (sweepDone) IgnoreDeadLetterLogging() {}

// Sweeper is the actor that sweeps one instance. It needs no lease, because concurrent
// sweeps are harmless.
type Sweeper struct {
	cfg   Config
	jobs  *task.Jobs
	timer *time.Timer

	// Only the running sweep uses these fields.
	nextFull time.Time
	failures int // consecutive
}

// New returns a Sweeper that schedules its first sweep when it receives actor.Started.
func New(cfg Config) *Sweeper { return &Sweeper{cfg: cfg} }

// Receive never blocks: a sweep runs in a goroutine, one at a time.
func (s *Sweeper) Receive(c actor.Context) {
	s.jobs.Receive(c)
	switch msg := c.Message().(type) {
	case *actor.Started:
		s.jobs = task.Start(s.cfg.Context, c, s.cfg.Jobs)
		s.schedule(c, rand.N(min(s.cfg.Every, maxFirstDelay)+1))
	case *actor.Stopping, *actor.Restarting:
		s.timer.Stop()
	case sweepDue:
		root, self := c.ActorSystem().Root, c.Self()
		s.jobs.Go(func(context.Context) {
			s.sweep()
			root.Send(self, sweepDone{s})
		})
	case sweepDone:
		if msg.sweeper == s { // ignore sweeps from before a restart
			s.schedule(c, s.pause())
		}
	}
}

func (s *Sweeper) schedule(c actor.Context, pause time.Duration) {
	root, self := c.ActorSystem().Root, c.Self()
	s.timer = time.AfterFunc(pause, func() { root.Send(self, sweepDue{}) })
}

// pause returns the time until the next sweep. A failed one is retried early, with backoff.
func (s *Sweeper) pause() time.Duration {
	if _, quick := s.cfg.Objects.(QuickObjects); quick && s.cfg.QuickEvery > 0 {
		return retry.NextTick(s.cfg.QuickEvery)
	}
	if s.failures > 0 {
		return min(DefaultQuickEvery<<min(s.failures-1, 10), s.cfg.Every)
	}
	return s.cfg.Every
}

func (s *Sweeper) sweep() {
	ctx, cancel := context.WithTimeout(s.jobs.Context(), s.cfg.Every)
	defer cancel()
	run, level, nextFull := s.cfg.Objects.Sweep, slog.LevelInfo, time.Now().Add(s.cfg.Every)
	if quick, ok := s.cfg.Objects.(QuickObjects); ok && time.Now().Before(s.nextFull) {
		run, level, nextFull = quick.SweepQuickly, slog.LevelDebug, s.nextFull
	} else {
		s.cfg.Logger.Debug("sweeping objects", "framedb_id", s.cfg.ID)
	}
	freed, err := run(ctx, s.cfg.ID)
	if err != nil {
		// The first failure is usually an instance that is still starting.
		if s.failures++; s.failures%warnInterval == 2 && s.jobs.Context().Err() == nil {
			s.cfg.Logger.Warn("objects could not be swept, will try again", "framedb_id", s.cfg.ID, "err", err)
		}
		return
	}
	s.failures, s.nextFull = 0, nextFull
	if freed != (objects.Swept{}) {
		s.cfg.Logger.Log(ctx, level, "objects were swept", "framedb_id", s.cfg.ID,
			"expired", freed.Expired, "uploads", freed.Uploads, "chunks", freed.Chunks, "stale", freed.Stale)
	}
}

// warnInterval is how many consecutive failures share one warning.
const warnInterval = 20
