package buckettest

import (
	"context"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/internal/test/testkit/objecttest"
)

// BodySize is that of an object with a body, which takes several reads.
const BodySize = 600_000

// StartDatabase starts a MariaDB that does not sync, because no test here cuts its power.
func StartDatabase(t *testing.T) *mysqltest.Server {
	t.Helper()
	return mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0", "--innodb-doublewrite=0")
}

// RowOn returns a bucket that has never been ready, and whose files are on a node.
func RowOn(node wire.NodeName) *wire.PersistentInstance {
	row := &wire.PersistentInstance{ID: "corpus"}
	row.Bodies = &wire.Bodies{Node: node, Identity: "0123456789abcdef"}
	return row
}

// SuiteOf keeps the suite cheap: a bucket changes its layout at 128 KiB, so its large objects can be small.
func SuiteOf(open func(t testing.TB) (*objects.Store, objecttest.RawAccess)) objecttest.Backend {
	return objecttest.Backend{Open: open, Direct: true, Exclusive: true, Limits: []int64{bodies.MaxInline, 4 * bodies.BlockSize}, Largest: 1<<20 + 7}
}

// LimitTo gives a new bucket a size.
func LimitTo(bytes int64) func(*bodies.Bucket) { return func(b *bodies.Bucket) { b.Limit = bytes } }

// PutNoise stores an object whose bytes follow from its key.
func PutNoise(ctx context.Context, store *objects.Store, key objects.Key, size int64) error {
	_, err := store.Put(ctx, key, testkit.NoiseReader(string(key), size), objects.PutOptions{Size: &size})
	return err
}

// WriteNoise writes a body of BodySize bytes under the name {1}.
func WriteNoise(t *testing.T, store bodies.Store) error {
	return store.Write(t.Context(), bodies.Name{1}, testkit.NoiseReader("a", BodySize), BodySize)
}

// SweepAsOwner sweeps with the ages that an agent uses.
func SweepAsOwner(t testing.TB, b *Bucket) {
	t.Helper()
	_, err := b.Sweep(t.Context(), objects.DefaultSweepAges())
	must(t, err)
}
