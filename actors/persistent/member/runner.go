// Package member runs this node's members of the instances with three copies. It obeys the orders in
// Raft, and reports what it sees. See internal/persistent/copies/DESIGN.md.
package member

import (
	"context"
	"log/slog"
	"sync"

	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/buckets"
	"github.com/framedb/framedb/internal/persistent/copies"
	"github.com/framedb/framedb/internal/persistent/galera"
)

// Store is the part of the replicated store that a Runner uses.
type Store interface {
	copies.Store
	// CatchUp returns when the view has all that was committed before the call.
	CatchUp(ctx context.Context) error
}

// Copies has the parts for persistent instances with three copies.
type Copies struct {
	Host    galera.Host
	Buckets *buckets.Service
	Nodes   func() copies.Nodes
	// Passwords returns the deployment's password, followed by the previous one during a rotation.
	Passwords func() []string
	// Joined is called while this node's member of an instance is complete.
	Joined func(wire.FrameDBID)
}

// Runner has four goroutines for each member on its node. The servers outlive it.
type Runner struct {
	*Copies
	Node   wire.NodeName
	Store  Store
	Logger *slog.Logger
}

// Run works until ctx ends.
func (r *Runner) Run(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	work := task.WithCancel(cancel)
	defer work.Wait()
	defer cancel()

	// A folder's goroutines end with its instance.
	var attended sync.Map
	attend := func(folder galera.Folder) {
		if _, isAttended := attended.LoadOrStore(folder, true); isAttended {
			return
		}

		m := r.newMember(folder)
		work.Go(func() {
			defer attended.Delete(folder)
			ctx, cancel := context.WithCancel(ctx)
			task.Run(ctx, m.watchDisk, m.keepFiles, m.pages.run, func(ctx context.Context) {
				defer cancel()
				m.run(ctx)
			})
		})
	}

	// These include the members that were moved or removed while this agent was down.
	folders, err := r.Host.Folders()
	if err != nil {
		r.Logger.Warn("the members on this node cannot be listed", "err", err)
	}
	for _, folder := range folders {
		attend(folder)
	}

	for ctx.Err() == nil {
		view := r.Store.View()
		for _, row := range copies.Instances(view) {
			if s, err := copies.Load(view, row); err == nil && s.Record.Member(r.Node) != nil {
				attend(galera.Folder{ID: row.ID, Identity: s.Record.Identity})
			}
		}
		_ = view.Changed(ctx)
	}
}

func (r *Runner) newMember(folder galera.Folder) *member {
	log := r.Logger.With("framedb_id", folder.ID)
	return &member{Runner: r, folder: folder, log: log, files: r.Buckets.Members().NewKeeper(log), pages: &pageChecker{log: log}}
}
