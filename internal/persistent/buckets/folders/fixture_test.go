package folders_test

import (
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/buckets/checks"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
)

// checked is a bucket whose store lets a test step in.
type checked struct {
	*testing.T
	*buckettest.Bucket
	hooks *buckettest.HookedStore
}

func (c checked) must(err error) {
	c.Helper()
	noError(c.T, err)
}

func (c checked) put(size int64, keys ...objects.Key) {
	c.Helper()
	for _, key := range keys {
		c.must(buckettest.PutNoise(c.Context(), c.Store, key, size))
	}
}

func (c checked) exec(query string, args ...any) {
	c.Helper()
	_, err := c.DB.Exec(query, args...)
	c.must(err)
}

func (c checked) check() wire.BucketCheck {
	c.Helper()
	var last wire.BackupProgress
	report, err := checks.Check(c.Context(), c.Catalog, c.Dir, func(p wire.BackupProgress) { last = p })
	c.must(err)

	if last.Objects != last.TotalObjects || last.Bytes != last.TotalBytes {
		c.Errorf("got the last progress %+v, want its totals", last)
	}
	return report
}
