package addresses

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/persistent/sqlconn"
	"github.com/framedb/framedb/raftstore/state"
)

const (
	// checkEvery is the pause between two checks of an instance.
	checkEvery = time.Second
	// proposeTimeout bounds storing a choice. The next check tries again.
	proposeTimeout = 3 * time.Second
)

// Store is the part of the replicated store that a Watcher uses.
type Store interface {
	Propose(ctx context.Context, id wire.RequestID, cmd state.Command) (state.Result, error)
	View() *state.View
}

// Watcher checks the instances that its node owns, and on the Raft leader all of them. The leader
// thus knows at once what is down when an owner turns out to be dead.
type Watcher struct {
	Node  wire.NodeName
	Store Store
	// Password is the deployment's password, the default for instances without their own.
	Password string
	// IsLeader and IsAlive are called concurrently.
	IsLeader func() bool
	IsAlive  func(wire.NodeName) bool
	Logger   *slog.Logger
}

// Run watches until ctx ends.
func (w *Watcher) Run(ctx context.Context) {
	var work sync.WaitGroup
	defer work.Wait()

	var watched sync.Map // the IDs that have a goroutine
	for {
		for _, row := range w.Store.View().PersistentInstances() {
			if !w.watches(row) {
				continue
			}
			if _, running := watched.LoadOrStore(row.ID, true); running {
				continue
			}
			work.Go(func() {
				defer watched.Delete(row.ID)
				w.watch(ctx, row.ID)
			})
		}

		if !retry.Sleep(ctx, checkEvery) {
			return
		}
	}
}

func (w *Watcher) watches(row *wire.PersistentInstance) bool {
	if row.External == nil || row.External.Fallbacks == "" {
		return false
	}
	if row.Status.Phase == wire.PhaseRemoving && !row.Layout().IsBucket() { // a bucket's removal needs its database
		return false
	}

	return row.Status.Owner == w.Node || w.IsLeader()
}

// decides reports whether this node may publish a choice.
func (w *Watcher) decides(row *wire.PersistentInstance) bool {
	owner := row.Status.Owner
	return owner == w.Node || (owner != "" && w.IsLeader() && !w.IsAlive(owner))
}

// watch checks one instance for as long as this node has to.
func (w *Watcher) watch(ctx context.Context, id wire.FrameDBID) {
	var nodes []node
	for {
		row, found := w.Store.View().Persistent(id)
		if !found || !w.watches(row) {
			return
		}

		nodes = w.check(ctx, row, nodes)
		if !retry.Sleep(ctx, checkEvery) {
			return
		}
	}
}

// check probes all addresses once, and publishes the choice if it has changed. It takes and returns
// what is known about the nodes.
func (w *Watcher) check(ctx context.Context, row *wire.PersistentInstance, known []node) []node {
	nodes := probeAll(ctx, row.External.Addresses(), known, w.login(row))
	if ctx.Err() != nil || !w.decides(row) {
		return nodes
	}

	old := choice{active: strings.TrimPrefix(row.Status.URL, "mysql://"), reason: row.Status.AddressReason}
	next := choose(old, nodes, row.Status.ObservedGeneration > 0)
	if next != old {
		w.publish(ctx, row, next)
	}

	return nodes
}

func (w *Watcher) login(row *wire.PersistentInstance) sqlconn.Login {
	e := row.External
	login := sqlconn.Login{User: e.User, Password: w.Password, Database: e.Database, TLS: e.TLS, CA: e.CA}
	if secret, found := w.Store.View().Secret(row.ID); found {
		login.Password = cmp.Or(secret.Password, w.Password)
	}

	return login
}

func probeAll(ctx context.Context, addresses []string, known []node, login sqlconn.Login) []node {
	nodes := make([]node, len(addresses))
	var probes sync.WaitGroup
	for i, address := range addresses {
		n := node{address: address}
		if at := slices.IndexFunc(known, func(k node) bool { return k.address == address }); at >= 0 {
			n = known[at]
		}
		probes.Go(func() { nodes[i] = probe(ctx, n, login) })
	}
	probes.Wait()

	return nodes
}

func (w *Watcher) publish(ctx context.Context, row *wire.PersistentInstance, next choice) {
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()

	cmd := state.ChooseAddress{ID: row.ID, Generation: row.Generation, FormerURL: row.Status.URL, Address: next.active, Reason: next.reason}
	if _, err := w.Store.Propose(ctx, "", cmd); err != nil {
		w.Logger.Warn("the database's active address was not stored", "framedb_id", row.ID, "address", next.active, "err", err)
		return
	}

	w.Logger.Info("the database's addresses have changed state", "framedb_id", row.ID, "active", next.active, "down", next.reason)
}
