package folders_test

import (
	"context"
	"errors"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/buckets"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
)

type openerFunc func(dir string) (sqlstore.Former, error)

func (f openerFunc) OpenFormer(_ context.Context, dir string) (sqlstore.Former, error) { return f(dir) }

func testRebuildWaitsForTheFormerDatabase(r recorded) {
	r.writeRecords(0)
	r.put(10, "small")
	dsn := buckettest.NewDatabase(r, r.server)

	complete := func(obstacle error) error {
		opener := openerFunc(func(dir string) (sqlstore.Former, error) {
			if dir != "aside" {
				r.Errorf("got %q, want the place of the former database", dir)
			}
			return sqlstore.Former{Server: buckettest.ServerOf(r, r.DSN), Close: func() {}}, obstacle
		})
		return buckets.CompleteRebuild(r.Context(), buckettest.RowOn("n1"), r.Dir, buckettest.ServerOf(r, dsn), opener, func(int64) {})
	}

	// After a crash, the agent finds nothing to set aside.
	r.must(r.Dir.BeginRebuild("aside"))
	r.must(r.Dir.BeginRebuild(""))

	for _, obstacle := range []error{wire.ErrDiskFull, sqlstore.ErrFormerUntried} {
		if err := complete(obstacle); !errors.Is(err, obstacle) || r.Dir.LastRebuild() != nil {
			r.Fatalf("got %v and the report %+v, want %v and none", err, r.Dir.LastRebuild(), obstacle)
		}
	}

	r.must(complete(nil))
	rebuilt, err := r.open(dsn)
	r.must(err)
	buckettest.WantNoise(r, rebuilt.Store, "small", 10)
}
