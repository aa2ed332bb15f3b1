package agent

import (
	"context"

	"github.com/framedb/framedb/agent/internal/addresses"
	"github.com/framedb/framedb/client/wire"
)

// watchAddresses chooses the active addresses of external databases, once the log is replayed.
func watchAddresses(_ context.Context, a *agent) error {
	watcher := &addresses.Watcher{
		Node: a.node, Store: a.store, Password: a.driver.Password(), Logger: a.log,
		IsLeader: func() bool { return a.store.Status().IsLeader },
		IsAlive:  func(node wire.NodeName) bool { return a.alive()[node] },
	}

	a.runLoop("database addresses", func(ctx context.Context) {
		if a.store.WaitReady(ctx) == nil {
			watcher.Run(ctx)
		}
	})

	return nil
}
