package buckets_test

import (
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
	"github.com/framedb/framedb/internal/test/testkit/objecttest"
)

func TestBucketWithFilesPassesStoreSuite(t *testing.T) {
	testkit.Slow(t)
	database := buckettest.StartDatabase(t)

	objecttest.Run(t, buckettest.SuiteOf(func(t testing.TB) (*objects.Store, objecttest.RawAccess) {
		b := buckettest.New(t, database)
		return b.Store, b.Files
	}))
}
