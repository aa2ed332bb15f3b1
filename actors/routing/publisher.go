package routing

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

// Pauses between attempts to send.
const (
	firstPause = 200 * time.Millisecond
	maxPause   = 5 * time.Second
	// reconnectAfter is the delay before the second refresh after a failover. Sentinel
	// disconnects the new master's subscribers, and writers need a moment to resubscribe.
	reconnectAfter = 5 * time.Second
)

// Config configures the publisher of one cluster.
type Config struct {
	// Context cancels sending. Jobs tracks the sending goroutine.
	Context context.Context
	Jobs    *sync.WaitGroup

	Cluster   wire.ClusterName
	Namespace string
	Store     Store
	Outbox    *Outbox
	// Redis gives the client of one member.
	Redis  func(wire.Endpoint) *redis.Client
	Logger *slog.Logger
	// BeforeChanges is called before changes of mappings are sent. It may block.
	BeforeChanges func(context.Context, wire.ClusterName)
	// Sent is called with the number of messages that were sent.
	Sent func(n int)
}

// Master tells a publisher where the cluster's master is now.
type Master struct{ wire.Endpoint }

type (
	work     struct{} // the outbox has messages to send
	resend   struct{} // the pause is over
	sendDone struct { // one run of the sender ended
		publisher *Publisher
		err       error
	}
)

// These messages may arrive after the actor has stopped.
func (work) IgnoreDeadLetterLogging()     {}
func (resend) IgnoreDeadLetterLogging()   {}
func (sendDone) IgnoreDeadLetterLogging() {}
func (Master) IgnoreDeadLetterLogging()   {}

// Publisher is the actor that sends an outbox to the master. A restart loses nothing,
// because the outbox outlives it.
type Publisher struct {
	cfg    Config
	sender sender

	jobs    *task.Jobs
	master  wire.Endpoint // zero until it is known
	running bool
	rerun   bool
	timer   *time.Timer // triggers the retry after a failure
	repeat  *time.Timer // triggers the second refresh after a failover
	pause   retry.Backoff
}

// NewPublisher returns a publisher that starts when it receives actor.Started.
func NewPublisher(cfg Config) *Publisher {
	return &Publisher{
		cfg: cfg, pause: retry.NewBackoff(firstPause, maxPause),
		sender: sender{cluster: cfg.Cluster, namespace: cfg.Namespace, store: cfg.Store, box: cfg.Outbox, beforeSend: cfg.BeforeChanges},
	}
}

// Receive never blocks: sending happens in a goroutine, one at a time.
func (p *Publisher) Receive(c actor.Context) {
	p.jobs.Receive(c)
	switch msg := c.Message().(type) {
	case *actor.Started:
		p.start(c)
	case *actor.Stopping, *actor.Restarting:
		p.stop()
	case Master:
		p.switchMaster(c, msg.Endpoint)
	case work:
		p.cfg.Outbox.clearWakeup()
		p.send(c)
	case resend:
		p.send(c)
	case sendDone:
		p.finish(c, msg)
	}
}

func (p *Publisher) start(c actor.Context) {
	p.jobs = task.Start(p.cfg.Context, c, p.cfg.Jobs)
	root, self := c.ActorSystem().Root, c.Self()
	p.cfg.Outbox.OnWork(func() { root.Send(self, work{}) })
}

func (p *Publisher) stop() {
	p.cfg.Outbox.OnWork(nil)
	stopTimer(p.timer)
	stopTimer(p.repeat)
}

// switchMaster switches to a new master and resends the current entries. The first master after
// a start is not a failover, so it gets no second refresh.
func (p *Publisher) switchMaster(c actor.Context, master wire.Endpoint) {
	if p.master == master {
		return
	}
	if p.master.Port != 0 {
		stopTimer(p.repeat)
		p.repeat = time.AfterFunc(reconnectAfter, p.cfg.Outbox.Refresh)
	}
	p.master = master
	p.cfg.Outbox.Refresh()
	p.send(c)
}

func stopTimer(t *time.Timer) {
	if t != nil {
		t.Stop()
	}
}

func (p *Publisher) send(c actor.Context) {
	if p.running {
		p.rerun = true
		return
	}
	if p.master.Port == 0 || p.cfg.Outbox.idle() {
		return
	}
	p.running, p.rerun = true, false
	root, self, rdb := c.ActorSystem().Root, c.Self(), p.cfg.Redis(p.master)
	p.jobs.Go(func(ctx context.Context) {
		n, err := p.sender.run(ctx, rdb)
		p.cfg.Sent(n)
		root.Send(self, sendDone{p, err})
	})
}

func (p *Publisher) finish(c actor.Context, end sendDone) {
	if end.publisher != p {
		return // from before a restart
	}
	p.running = false
	switch {
	case end.err != nil && p.jobs.Context().Err() == nil:
		p.cfg.Logger.Warn("routing changes could not be sent, will retry", "cluster", p.cfg.Cluster, "err", end.err)
		root, self := c.ActorSystem().Root, c.Self()
		p.timer = time.AfterFunc(p.pause.NextBackOff(), func() { root.Send(self, resend{}) })
	default:
		p.pause.Reset()
		if p.rerun {
			p.send(c)
		}
	}
}
