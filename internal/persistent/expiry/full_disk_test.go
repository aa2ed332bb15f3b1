package expiry_test

import (
	"context"
	"errors"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// crampedCatalog has room for a transaction that deletes at most so many objects.
type crampedCatalog struct {
	bodies.Catalog
	room int
}

func (c crampedCatalog) Expire(ctx context.Context, due []bodies.Due, confirm func() error) (int, error) {
	if len(due) > c.room {
		return 0, wire.Errorf(wire.CodeDiskFull, "the database's disk is full")
	}
	return c.Catalog.Expire(ctx, due, confirm)
}

func TestSweeperDeletesSinglyOnAFullDisk(t *testing.T) {
	t.Setenv("FRAMEDB_TEST_ENGINE", "sqlite")
	f := newFixture(t, nil)
	f.put("raw/a", "raw/b", "raw/c")
	f.age(week)
	f.setRule("raw/=7d")

	cramped := crampedCatalog{Catalog: catalog{f.bucket.Catalog, f}}
	f.cfg.Catalogs = func(_ context.Context, _ wire.FrameDBID, use func(bodies.Catalog) error) error { return use(cramped) }
	if err := f.sweep(); !errors.Is(err, wire.ErrDiskFull) {
		t.Errorf("got %v without any room, want a full disk", err)
	}

	cramped.room = 1
	f.check(f.sweep())
	f.wantKeys()
}
