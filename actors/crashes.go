package actors

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/framedb/framedb/actors/memory"
	"github.com/framedb/framedb/actors/persistent"
	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/crashlog"
	"github.com/framedb/framedb/raftstore/state"
)

// crashes tracks the actors that are suspended after too many crashes. It is safe for
// concurrent use.
type crashes struct {
	mu        sync.Mutex
	suspended map[string]crash // guarded by mu, by actor
}

// crash records the item of a suspended actor and the reason for the suspension.
type crash struct {
	item   state.Item
	reason string
}

func newCrashes() *crashes { return &crashes{suspended: map[string]crash{}} }

func (c *crashes) set(actor string, reason crash) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.suspended[actor] = reason
}

func (c *crashes) clear(actor string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.suspended, actor)
}

// reasons returns why each suspended actor of an item was suspended.
func (c *crashes) reasons(item state.Item) []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	var all []string
	for _, reason := range c.suspended {
		if reason.item == item {
			all = append(all, reason.reason)
		}
	}
	return all
}

// crashReporter counts crashes, and reports to the store when an item's actor is
// suspended.
type crashReporter struct {
	*Actors
	ctx context.Context
}

var _ crashListener = crashReporter{}

func (r crashReporter) crashed(child *actor.PID, n int, delay time.Duration, reason any) {
	r.metrics.restarts.Inc()
	part, item := task.Identify(child)
	r.cfg.Crashes.Record(part, itemName(item), reason)
	if item == (state.Item{}) || delay == 0 {
		return
	}
	text := fmt.Sprintf("its %s actor crashed %d times in a short time and will restart in %s: %v", part, n, delay, reason)
	r.crashes.set(child.Id, crash{item, text})
	if managesItem(part) {
		r.jobs.Go(func() { r.reportCrash(r.ctx, item, text) })
	}
}

// restarted clears the record of a child actor. An item's own actor keeps its record until
// a round succeeds.
func (r crashReporter) restarted(child *actor.PID) {
	if part, _ := task.Identify(child); !managesItem(part) {
		r.crashes.clear(child.Id)
	}
}

// managesItem reports whether part is an item's own actor, the one that runs its rounds.
func managesItem(part crashlog.Part) bool {
	return part == crashlog.Instance || part == crashlog.Storage
}

// itemName names an item in messages. It is empty for the zero Item.
func itemName(i state.Item) string {
	switch {
	case i.Storage != "":
		return "persistent instance " + string(i.Storage)
	case i.Cluster != "":
		return "cluster " + string(i.Cluster)
	}
	return ""
}

// actorName is the name of an item's actor below the node actor.
func actorName(i state.Item, n int64) string {
	part := crashlog.Instance
	if i.Storage != "" {
		part = crashlog.Storage
	}
	return task.Name(part, i) + strconv.FormatInt(n, 10)
}

// reportCrash stores the reason for a crash in the item's status. It keeps the rest of the
// last report.
func (a *Actors) reportCrash(ctx context.Context, i state.Item, reason string) {
	ctx, cancel := context.WithTimeout(ctx, a.cfg.Timing.Round)
	defer cancel()
	cmd := crashReport(a.cfg.Store.View(), i, a.cfg.Node, reason)
	if cmd == nil {
		return
	}
	if _, err := a.cfg.Store.Propose(ctx, "", cmd); err != nil {
		a.log.Warn("a crash could not be reported", "item", i.String(), "err", err)
	}
}

// crashReport returns the command that reports a crash, or nil if the node does not own
// the item.
func crashReport(view *state.View, i state.Item, node wire.NodeName, reason string) state.Command {
	if i.Storage != "" {
		row, ok := view.Persistent(i.Storage)
		if !ok || row.Status.Owner != node {
			return nil
		}
		return state.ReportStorage{ID: i.Storage, Status: persistent.Crashed(*row, reason)}
	}
	row, ok := view.Cluster(i.Cluster)
	if !ok || row.Status.Owner != node {
		return nil
	}
	var stored []wire.Instance
	for _, member := range view.InstancesOf(i.Cluster) {
		stored = append(stored, *member)
	}
	r := memory.Crashed(*row, stored, reason)
	return state.ReportCluster{Name: i.Cluster, Status: r.Status, Instances: r.Instances}
}
