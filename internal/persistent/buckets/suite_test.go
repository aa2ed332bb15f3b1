package buckets_test

import (
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
	"github.com/framedb/framedb/internal/test/testkit/objecttest"
)

// suiteOf keeps the suite cheap: a bucket changes its layout at 128 KiB, so its large objects can be small.
func suiteOf(open func(t testing.TB) (*objects.Store, objecttest.RawAccess)) objecttest.Backend {
	return objecttest.Backend{Open: open, Direct: true, Exclusive: true, Limits: []int64{bodies.MaxInline, 4 * bodies.BlockSize}, Largest: 1<<20 + 7}
}

func TestBucketWithFilesPassesStoreSuite(t *testing.T) {
	testkit.Slow(t)
	database := startDatabase(t)

	objecttest.Run(t, suiteOf(func(t testing.TB) (*objects.Store, objecttest.RawAccess) {
		b := buckettest.New(t, database)
		return b.Store, b.Files
	}))
}
