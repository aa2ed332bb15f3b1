// Package pool opens instances by their FrameDB ID and caches the connections. A Locator
// supplies addresses and credentials: an agent reads them from its replicated state, and a
// client asks an agent.
//
//	p := pool.New(pool.Config{Locator: locator})
//	defer p.Close()
//	store := p.Store("corpus")
//	info, err := store.Stat(ctx, "a/b")
//
// A Store asks the Locator on every call, so it follows changes of address and password.
// It holds the instance open until the call returns or its reader is closed.
//
// The package serves package client and the agent.
package pool
