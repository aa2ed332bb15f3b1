package persistent

import (
	"context"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
)

// activeAddress returns the address at which an external database is used. Of several addresses,
// the agent chooses one outside the rounds; until it has, chosen is false.
func activeAddress(row *wire.PersistentInstance) (address string, chosen bool) {
	if row.External.Fallbacks == "" {
		return row.External.Address, true
	}

	address = strings.TrimPrefix(row.Status.URL, "mysql://")
	return address, slices.Contains(row.External.Addresses(), address)
}

// observeExternal observes the active address. The driver keeps it in memory only, so it gets it in
// each round. Otherwise a new owner would take the instance for vanished.
func (w *worker) observeExternal(ctx context.Context, row *wire.PersistentInstance) (deploy.Storage, error) {
	address, chosen := activeAddress(row)
	if !chosen {
		return deploy.Storage{Exists: true, Reason: "its active address is being chosen"}, nil
	}

	spec, external := row.StorageSpec, *row.External
	external.Address, external.Fallbacks = address, ""
	spec.External = &external
	if err := w.cfg.Driver.ApplyStorage(ctx, w.cfg.ID, spec, deploy.StoragePassword{}); err != nil {
		return deploy.Storage{}, err
	}

	return w.cfg.Driver.ObserveStorage(ctx, w.cfg.ID)
}
