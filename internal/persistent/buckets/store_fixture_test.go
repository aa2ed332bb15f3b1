package buckets_test

import (
	"context"
	"database/sql"
	"fmt"
	"strings"
	"testing"

	"github.com/go-sql-driver/mysql"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets"
	"github.com/framedb/framedb/internal/persistent/buckets/s3store"
	"github.com/framedb/framedb/internal/persistent/s3client"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/internal/test/testkit/s3test"
)

const (
	s3Bucket    = "bodies"
	storePrefix = "site/corpus.0123456789abcdef/"
	storeMarker = storePrefix + "bucket"
)

// inStore is a bucket named "corpus" in the store "ceph", as its owner has it. It implements
// objecttest.RawAccess once it has a database.
type inStore struct {
	buckettest.Files
	t       testing.TB
	s3      *s3test.Server
	proxy   *s3test.Proxy // nil unless the test injects faults
	service *buckets.Service
	row     wire.PersistentInstance
	dsn     string
	at      sqlstore.Server
}

// newInStore returns a bucket that is not prepared. database may be nil.
func newInStore(t testing.TB, database *mysqltest.Server, withProxy bool) *inStore {
	t.Helper()
	b := &inStore{t: t, s3: s3test.Start(t), row: wire.PersistentInstance{ID: "corpus"}}
	b.row.Bodies = &wire.Bodies{Store: "ceph", Identity: "0123456789abcdef"}
	b.row.External = &wire.ExternalStorage{}
	b.s3.MakeBucket(s3Bucket)

	target := s3client.Target{
		Name: "ceph", Endpoint: b.s3.Endpoint, Bucket: s3Bucket, Prefix: "site", Insecure: true,
		AccessKeyFile: b.s3.AccessKeyFile, SecretKeyFile: b.s3.SecretKeyFile,
	}
	if withProxy {
		b.proxy = b.s3.Proxy()
		target.Endpoint = b.proxy.Endpoint
	}
	absent := target
	absent.Name, absent.Bucket = "absent", "absent"

	stores, err := s3store.NewClients([]s3client.Target{target, absent})
	noError(t, err)
	b.service = buckets.New(buckets.Config{Node: "n1", Dir: t.TempDir(), Stores: stores})
	t.Cleanup(b.service.Close)

	if database != nil {
		b.useNewDatabase(database)
	}
	return b
}

func (b *inStore) useNewDatabase(database *mysqltest.Server) {
	b.dsn = database.Database()
	cfg, err := mysql.ParseDSN(b.dsn)
	noError(b.t, err)

	b.at = sqlstore.Server{Socket: cfg.Addr, User: cfg.User, Password: cfg.Passwd, Database: cfg.DBName}
	b.Files = buckettest.FilesOf(b.t, b.dsn, nil)
}

func (b *inStore) prepare() error { return b.service.PrepareBucket(b.t.Context(), &b.row, b.at) }

// ready prepares the bucket, and opens it.
func (b *inStore) ready(configure ...func(*bodies.Bucket)) *objects.Store {
	b.t.Helper()
	noError(b.t, b.prepare())
	b.row.Status.ObservedGeneration = 1

	bucket, err := b.service.Bucket(&b.row)
	noError(b.t, err)
	for _, change := range configure {
		change(bucket)
	}

	backend, err := buckettest.Open(b.t, b.dsn, *bucket)
	noError(b.t, err)
	return objects.New(backend)
}

// bare returns the store of the bodies, without a database.
func (b *inStore) bare() bodies.Store {
	b.s3.Write(s3Bucket, storeMarker, []byte("corpus 0123456789abcdef\n"))
	b.row.Status.ObservedGeneration = 1

	bucket, err := b.service.Bucket(&b.row)
	noError(b.t, err)
	return bucket.Store
}

func (b *inStore) database(context.Context) (sqlstore.Server, error) { return b.at, nil }

func (b *inStore) remove() error { return b.service.RemoveBucket(b.t.Context(), &b.row, b.database) }

func (b *inStore) keys() []string { return b.s3.Keys(s3Bucket, "") }

func (b *inStore) count(query string) (n int) {
	b.t.Helper()
	if err := b.DB.QueryRow(query).Scan(&n); err != sql.ErrNoRows {
		noError(b.t, err)
	}
	return n
}

func (b *inStore) tables() int {
	return b.count("SELECT COUNT(*) FROM (" + b.TablesQuery() + ") AS found")
}

// announce adds the bodies of puts that have not committed.
func (b *inStore) announce(n int) {
	var rows []string
	for i := range n {
		name := bodies.Name{0xff, byte(i >> 8), byte(i)}
		b.s3.Write(s3Bucket, storePrefix+name.String(), []byte("x"))
		rows = append(rows, fmt.Sprintf("(x'%s', 0, 0)", name))
	}

	_, err := b.DB.Exec("INSERT INTO framedb_uploads (version, dead, touched) VALUES " + strings.Join(rows, ", "))
	noError(b.t, err)
}

func (b *inStore) Damage(t testing.TB, key string) {
	path := storePrefix + b.NameOf(t, key).String()
	data := b.s3.Read(s3Bucket, path)
	data[len(data)/2] ^= 4
	b.s3.Write(s3Bucket, path, data)
}

func (b *inStore) Hidden(t testing.TB) int {
	strays := len(b.keys()) - 1 - b.count("SELECT COUNT(DISTINCT version) FROM framedb_chunks")
	return b.SQL.Hidden(t) + max(strays, 0)
}
