package memory

import (
	"context"
	"net"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/memory/redisdial"
)

// watchTargets tells the watch which Sentinels and which Redis members run.
type watchTargets struct {
	sentinels, members []wire.Endpoint
	tls                wire.TLSState
}

func (watchTargets) IgnoreDeadLetterLogging() {}

// watch is the actor that reacts to events between rounds. It pauses writes on a master
// that Sentinel is replacing. It triggers a round when Sentinel announces a new master, or
// when an idle connection to a member closes because the process died. A missed trigger
// only costs time, since rounds also run periodically.
type watch struct {
	cfg    Config
	to     watchTargets
	jobs   *task.Jobs
	cancel context.CancelFunc // stops the listening goroutines; nil if none run
}

func newWatch(cfg Config) *watch { return &watch{cfg: cfg} }

// Receive never blocks: listening is done in goroutines.
func (w *watch) Receive(c actor.Context) {
	w.jobs.Receive(c)
	switch msg := c.Message().(type) {
	case *actor.Started:
		w.jobs = task.Start(w.cfg.Context, c, w.cfg.Jobs)
	case *actor.Restarting:
		w.cfg.Record.Poke() // the round tells the new watch what to follow
	case watchTargets:
		if !slices.Equal(w.to.sentinels, msg.sentinels) || !slices.Equal(w.to.members, msg.members) || w.to.tls != msg.tls {
			w.stop()
			w.listen(msg)
		}
	}
}

func (w *watch) stop() {
	if w.cancel != nil {
		w.cancel()
		w.cancel = nil
	}
}

func (w *watch) listen(to watchTargets) {
	w.to = to
	sentinels := w.cfg.Sentinels.Using(to.tls).Of(w.cfg.Cluster)
	var ctx context.Context
	ctx, w.cancel = context.WithCancel(w.jobs.Context())
	if len(to.sentinels) > 0 {
		w.jobs.Go(func(context.Context) {
			// WatchFailovers reconnects by itself and returns only ctx's error.
			_ = sentinels.WatchFailovers(ctx, to.sentinels, w.cfg.Record.Poke, func(old wire.Endpoint, promoted bool) {
				if slices.Contains(to.members, old) {
					w.jobs.Go(func(context.Context) { w.pauseMaster(ctx, old, promoted) })
				}
			})
		})
	}
	for _, member := range to.members {
		w.jobs.Go(func(context.Context) { w.watchMember(ctx, sentinels.Dialer(), member) })
	}
}

// pauseMaster pauses writes on a master that Sentinel is replacing, because they may not reach
// its successor. It needs no lease: a pause is harmless and expires.
func (w *watch) pauseMaster(ctx context.Context, old wire.Endpoint, promoted bool) {
	pause := failoverStarting
	if promoted {
		pause = handover
	}
	if err := holdWrites(ctx, w.cfg.Record.conns.At(old), pause); err != nil {
		w.cfg.Logger.Info("cannot pause writes on a master that is being replaced", "cluster", w.cfg.Cluster, "master", address(old), "err", normalizeError(err))
	}
	if promoted {
		w.cfg.Record.Poke()
	}
}

// watchMember keeps an idle connection to a member and triggers a round when the
// connection closes. Redis applies no idle timeout to the connection.
func (w *watch) watchMember(ctx context.Context, dialer redisdial.Dialer, member wire.Endpoint) {
	for next := time.Now(); retry.Sleep(ctx, time.Until(next)); {
		next = time.Now().Add(w.cfg.Timing.Unready)
		dialing, cancel := context.WithTimeout(ctx, queryTimeout)
		conn, err := dialer.Dial(dialing, "tcp", address(member))
		cancel()
		if err != nil {
			continue
		}
		untilClosed(ctx, conn)
		w.cfg.Logger.Debug("the idle connection to a member has closed", "cluster", w.cfg.Cluster, "member", address(member))
		w.cfg.Record.Poke()
	}
}

// untilClosed returns when the other side closes the connection, or ctx ends.
func untilClosed(ctx context.Context, conn net.Conn) {
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	var buf [1]byte
	for {
		if _, err := conn.Read(buf[:]); err != nil {
			return
		}
	}
}
