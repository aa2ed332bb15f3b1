package memory

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/framedb/framedb/actors/round"
	"github.com/framedb/framedb/actors/routing"
	"github.com/framedb/framedb/actors/sweep"
	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/crashlog"
)

// Instance is the actor of one cluster. A restart resets its fields, so lasting state is
// kept in the Record.
type Instance struct {
	cfg       Config
	services  []Service
	loop      *round.Loop[observedServers]
	watch     *actor.PID
	publisher *actor.PID
}

// New returns the actor. Its first round begins when it receives actor.Started.
func New(cfg Config) *Instance {
	var services []Service
	for _, newService := range cfg.Services {
		services = append(services, newService(cfg.Cluster))
	}

	w := worker{cfg: cfg, now: time.Now, services: services}
	return &Instance{cfg: cfg, services: services, loop: round.New(round.Config[observedServers]{
		Context: cfg.Context, Jobs: cfg.Jobs, Begin: cfg.Begin, What: fmt.Sprintf("cluster %q", cfg.Cluster), Record: cfg.Record.Record,
		Pauses: cfg.Timing.Pauses(), Observe: cfg.Observer.Round, Logger: cfg.Logger,
		Do: func(ctx context.Context) (observedServers, round.Outcome) {
			res := w.round(ctx)
			return res.seen, res.Outcome
		},
	})}
}

// Receive handles a message without blocking. Rounds run one at a time in a separate
// goroutine.
func (i *Instance) Receive(c actor.Context) {
	if _, starts := c.Message().(*actor.Started); starts {
		i.spawn(c)
	}
	if seen, ended := i.loop.Receive(c); ended {
		i.notifyChildren(c, seen)
	}
}

func (i *Instance) spawn(c actor.Context) {
	i.watch = task.Spawn(c, crashlog.Watch, func() actor.Actor { return newWatch(i.cfg) })
	i.publisher = task.Spawn(c, crashlog.Publisher, func() actor.Actor { return routing.NewPublisher(i.publisherConfig()) })
	if i.cfg.Objects != nil {
		task.Spawn(c, crashlog.Sweeper, func() actor.Actor {
			return sweep.New(sweep.Config{
				Context: i.cfg.Context, Jobs: i.cfg.Jobs, ID: wire.FrameDBID(i.cfg.Cluster),
				Objects: startedObjects{objects: i.cfg.Objects, view: i.cfg.Store.View},
				Every:   cmp.Or(i.cfg.Timing.Sweep, sweep.DefaultEvery), Logger: i.cfg.Logger,
			})
		})
	}
	if i.cfg.Counts != nil {
		task.Spawn(c, crashlog.Counter, func() actor.Actor { return newCounter(i.cfg) })
	}
	for _, s := range i.services {
		task.Spawn(c, s.Part, func() actor.Actor { return &serviceActor{cfg: i.cfg, work: s.Run} })
	}
}

func (i *Instance) publisherConfig() routing.Config {
	return routing.Config{
		Context: i.cfg.Context, Jobs: i.cfg.Jobs, Cluster: i.cfg.Cluster, Namespace: i.cfg.Namespace,
		Store: i.cfg.Store, Outbox: i.cfg.Record.Outbox, Redis: i.cfg.Record.conns.At,
		Logger: i.cfg.Logger, Sent: i.cfg.Observer.Published, BeforeChanges: i.cfg.SettleSocket,
	}
}

func (i *Instance) notifyChildren(c actor.Context, s observedServers) {
	if s.master.Port != 0 {
		c.Send(i.publisher, routing.Master{Endpoint: s.master})
	}
	if s.valid {
		c.Send(i.watch, watchTargets{s.sentinels, s.members, s.tls})
	}
}
