package actors

import (
	"context"

	"github.com/framedb/framedb/actors/memory"
	"github.com/framedb/framedb/actors/persistent/member"
	"github.com/framedb/framedb/actors/routing"
	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/crashlog"
	"github.com/framedb/framedb/internal/persistent/copies"
	"github.com/framedb/framedb/raftstore/state"
)

// loops returns the children of the node actor that belong to no item.
func (a *Actors) loops() []*task.Loop {
	guard := &memory.CopyGuard{
		Node: a.cfg.Node, View: a.cfg.Store.View, Alive: a.cfg.Alive,
		Password: a.cfg.Driver.Password(), Sentinels: a.sentinels, Logger: a.log,
	}
	all := []*task.Loop{
		{Part: crashlog.Items, Run: a.watch},
		{Part: crashlog.Dispatch, Run: (&dispatcher{Store: a.cfg.Store, records: a.records}).run},
		{Part: crashlog.Assigner, Run: func(ctx context.Context) { (&assigner{Actors: a}).run(ctx) }},
		{Part: crashlog.CleanUp, Run: a.cleanUp},
		{Part: crashlog.CopyGuard, Run: guard.Run},
	}
	if a.runner != nil {
		all = append(all, &task.Loop{Part: crashlog.Members, Run: a.runner.Run})
	}
	if a.cfg.Record != nil {
		all = append(all, &task.Loop{Part: crashlog.Recorder, Run: a.cfg.Record})
	}
	if a.cfg.Move != nil {
		all = append(all, &task.Loop{Part: crashlog.Mover, Run: a.cfg.Move})
	}
	if parts := a.cfg.Copies; parts != nil {
		runner := &member.Runner{Copies: parts, Node: a.cfg.Node, Store: a.cfg.Store, Logger: a.log}
		coordinator := &copies.Coordinator{Store: a.cfg.Store, Leader: a.cfg.Leader, Nodes: parts.Nodes, Logger: a.log}
		all = append(all, &task.Loop{Part: crashlog.Copies, Run: runner.Run}, &task.Loop{Part: crashlog.Coordinator, Run: coordinator.Run})
	}
	return all
}

// dispatcher runs routing.Dispatch, and makes up for the changes that a crash has skipped.
type dispatcher struct {
	Store
	records    *records
	subscribed bool
}

func (d *dispatcher) run(ctx context.Context) { _ = routing.Dispatch(ctx, d, d.records) }

// Subscribe implements routing.Store. After a restart, it tells all writers to read their
// mappings again.
func (d *dispatcher) Subscribe(index uint64, tables ...wire.Table) *state.Subscription {
	if d.subscribed {
		for _, box := range d.records.AllOutboxes() {
			box.Refresh()
		}
		for _, c := range d.View().Clusters() {
			if box, owned := d.records.Outbox(c.Name); owned && c.Status.Phase == wire.PhaseRemoving {
				box.Close()
			}
		}
	}
	d.subscribed = true
	return d.Store.Subscribe(index, tables...)
}
