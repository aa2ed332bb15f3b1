package actors

import (
	"context"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/framedb/framedb/actors/memory"
	"github.com/framedb/framedb/actors/persistent"
	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/crashlog"
	"github.com/framedb/framedb/raftstore/state"
)

// reconcile asks the node actor to reconcile its children with the store.
type reconcile struct {
	// done is closed afterwards, unless it is nil.
	done chan struct{}
}

func (reconcile) IgnoreDeadLetterLogging() {}

// node is the root actor. It has one child for each item that this node owns, one for
// ingestion, and the loops. It rereads everything from the store each time, so a restart loses nothing.
type node struct {
	ctx        context.Context
	a          *Actors
	supervisor *supervisor
	loops      []*task.Loop
	children   map[state.Item]*child
}

// child is an item's actor.
type child struct {
	item   // the state at the last reconciliation
	pid    *actor.PID
	wake   func()
	onStop func() // called after the actor was told to stop
}

func newNode(ctx context.Context, a *Actors, s *supervisor, loops []*task.Loop) *node {
	return &node{ctx: ctx, a: a, supervisor: s, loops: loops, children: map[state.Item]*child{}}
}

// Receive never blocks: views are in memory, and jobs do all other work.
func (n *node) Receive(c actor.Context) {
	switch msg := c.Message().(type) {
	case *actor.Started:
		n.startIngest(c)
		for _, loop := range n.loops {
			loop.Spawn(n.ctx, c, &n.a.jobs)
		}
		n.reconcile(c)
	case reconcile:
		// A stop overtakes queued messages. Nobody would stop a child that starts after it.
		if n.ctx.Err() == nil {
			n.reconcile(c)
		}
		if msg.done != nil {
			close(msg.done)
		}
	case *actor.Terminated:
		n.supervisor.forget(msg.Who)
	}
}

// startIngest starts the parent of the ingest actors. It is a child of the node because any
// agent ingests, not only the owner of the destination.
func (n *node) startIngest(c actor.Context) {
	if ingest := n.a.cfg.Ingest; ingest != nil {
		producer := func() actor.Actor { return ingest(n.ctx, &n.a.jobs) }
		c.SpawnPrefix(actor.PropsFromProducer(producer, actor.WithSupervisor(n.supervisor)), task.Name(crashlog.Ingest, state.Item{}))
	}
}

func (n *node) reconcile(c actor.Context) {
	view := n.a.cfg.Store.View()
	items, tags := n.a.bindings().ownedBy(view, n.a.cfg.Node)
	for name, kid := range n.children {
		if now, ok := items[name]; !ok || !kid.manages(now) {
			n.end(c, name)
		}
	}
	for name, now := range items {
		if _, ok := n.children[name]; !ok {
			n.startChildren(c, view, now)
		}
	}
	n.assignTags(view, items, tags)
	for name, now := range items {
		n.children[name].wakeOnChange(now)
	}
}

// manages reports whether the actor was started for this item in this epoch.
func (ch *child) manages(now item) bool { return now.created == ch.created && now.epoch == ch.epoch }

// wakeOnChange wakes the actor if the spec has changed or removal has begun. The actor's own
// reports do not wake it.
func (ch *child) wakeOnChange(now item) {
	if ch.generation != now.generation || ch.removing() != now.removing() {
		ch.wake()
	}
	ch.item = now
}

// startChildren starts an item's actor under a unique name, because its predecessor may still be
// stopping.
func (n *node) startChildren(c actor.Context, view *state.View, i item) {
	name := actorName(i.Item, n.a.names.Add(1))
	observer := observer{n.a, c.Self().Id + "/" + name}
	kid := &child{item: i}
	var producer actor.Producer
	if i.Storage != "" {
		row, _ := view.Persistent(i.Storage)
		producer = n.persistent(kid, row, observer)
	} else {
		producer = n.cluster(kid, observer)
	}
	pid, err := c.SpawnNamed(actor.PropsFromProducer(producer, actor.WithSupervisor(n.supervisor)), name)
	if err != nil {
		panic(fmt.Errorf("start the actor of %v: %w", i.Item, err))
	}
	kid.pid = pid
	n.children[i.Item] = kid
}

func (n *node) cluster(kid *child, observer observer) actor.Producer {
	record := n.a.records.open(kid.Cluster)
	if kid.removing() {
		record.Outbox.Close()
	}
	kid.wake, kid.onStop = record.Poke, func() { n.a.records.drop(kid.Cluster, record) }
	cfg := memory.Config{
		Context: n.ctx, Jobs: &n.a.jobs,
		Cluster: kid.Cluster, Namespace: n.a.cfg.Namespace,
		Node: n.a.cfg.Node, Epoch: kid.epoch, Begin: n.mayStart(&kid.item), Lease: n.a.lease,
		Store: n.a.cfg.Store, Driver: n.a.driverOf(&kid.item), Sentinels: n.a.sentinels, Objects: n.a.cfg.Objects, Counts: n.a.cfg.Counts,
		SettleSocket: n.a.syncTagSocket, Services: n.a.cfg.Services,
		Tags: n.a.tags, Record: record, Observer: observer,
		Logger: n.a.log, Timing: n.a.cfg.Timing, Outages: n.a.cfg.Outages,
	}
	return func() actor.Actor { return memory.New(cfg) }
}

func (n *node) persistent(kid *child, row *wire.PersistentInstance, observer observer) actor.Producer {
	record := n.a.records.openStorage(kid.Storage)
	kid.wake, kid.onStop = record.Poke, func() { n.a.records.dropStorage(kid.Storage, record) }
	cfg := persistent.Config{
		Context: n.ctx, Jobs: &n.a.jobs,
		ID: kid.Storage, Node: n.a.cfg.Node, Epoch: kid.epoch, Begin: n.mayStart(&kid.item), Lease: n.a.lease,
		Password: n.a.cfg.Driver.Password(),
		Store:    n.a.cfg.Store, Driver: n.a.cfg.storageDriver(row), Database: n.a.cfg.Storage.Database,
		Backups: n.a.cfg.Storage.Backups, Objects: n.a.cfg.Objects, Buckets: n.a.cfg.Buckets,
		Record: record, Observer: observer, Logger: n.a.log, Timing: n.a.cfg.Timing,
	}
	return func() actor.Actor { return persistent.New(cfg) }
}

// mayStart returns the time by which the former owner has certainly stopped, even if it
// has not noticed the takeover. An item's first owner need not wait, nor one that has waited before.
func (n *node) mayStart(i *item) time.Time {
	if i.epoch <= 1 || i.isAtHome {
		return time.Time{}
	}
	return time.Now().Add(n.a.cfg.Ownership.handover())
}

func (n *node) end(c actor.Context, name state.Item) {
	kid := n.children[name]
	c.Stop(kid.pid)
	n.supervisor.forget(kid.pid)
	delete(n.children, name)
	kid.onStop()
	n.a.crashes.clear(kid.pid.Id)
}

// assignTags decides which cluster serves each tag, and triggers the socket updates.
func (n *node) assignTags(view *state.View, items map[state.Item]item, carried []wire.NodeTag) {
	begun, bare := n.a.tags.assign(chooseTagClusters(view, n.a.cfg.Node, items, carried))
	for _, name := range begun {
		if kid, owns := n.children[state.Item{Cluster: name}]; owns {
			kid.wake()
		}
		if n.a.runner != nil {
			n.a.runner.Poke()
		}
	}
	for _, tag := range bare {
		n.a.jobs.Go(func() { n.a.clearTag(n.ctx, tag) })
	}
}
