package buckettest

import (
	"fmt"
	"testing"

	"github.com/zeebo/xxh3"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/buckets"
	"github.com/framedb/framedb/internal/persistent/buckets/s3store"
	"github.com/framedb/framedb/internal/persistent/s3client"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/internal/test/testkit/s3test"
)

// s3Bucket is the S3 bucket of a Place's store.
const s3Bucket = "bodies"

// Place is where the bodies of a test's buckets lie. The zero value is the disk of the node n1.
type Place struct {
	// Stores is for buckets.Config.
	Stores *s3store.Clients
	s3     *s3test.Server
}

// Places returns one Place of each kind, by its name. The store keeps its bytes in the test's heap.
func Places(t testing.TB) map[string]Place {
	t.Helper()
	s3 := s3test.Start(t)
	s3.MakeBucket(s3Bucket)

	stores, err := s3store.NewClients([]s3client.Target{{
		Name: "store", Endpoint: s3.Endpoint, Bucket: s3Bucket, Insecure: true, AccessKeyFile: s3.AccessKeyFile, SecretKeyFile: s3.SecretKeyFile,
	}})
	must(t, err)
	t.Cleanup(buckets.New(buckets.Config{Stores: stores}).Close)

	return map[string]Place{"files": {}, "store": {Stores: stores, s3: s3}}
}

// IsStore reports whether the bodies lie in an S3 store.
func (p Place) IsStore() bool { return p.s3 != nil }

// Spec returns the field Bodies of a bucket in this place, without an identity.
func (p Place) Spec() wire.Bodies {
	if p.IsStore() {
		return wire.Bodies{Store: "store"}
	}
	return wire.Bodies{Node: "n1"}
}

// New returns an empty bucket in this place.
func (p Place) New(t testing.TB, server *mysqltest.Server) (*objects.Store, Raw) {
	t.Helper()
	dsn := NewDatabase(t, server)

	spec := p.Spec()
	spec.Identity = "0123456789abcdef"
	row := &wire.PersistentInstance{ID: wire.FrameDBID(fmt.Sprintf("b%x", xxh3.HashString(dsn)))}
	row.Bodies = &spec

	service := buckets.New(buckets.Config{Node: "n1", Dir: t.TempDir(), Stores: p.Stores})
	must(t, service.PrepareBucket(t.Context(), row, ServerOf(t, dsn)))
	bucket, err := service.Bucket(row)
	must(t, err)
	backend, err := Open(t, dsn, *bucket)
	must(t, err)

	return objects.New(backend), p.Raw(row.ID, FilesOf(t, dsn, service.Folders().Dir(row)))
}

// Raw is like Files, for the bodies in either place.
type Raw struct {
	Files
	s3 *s3test.Server // nil for files
	id wire.FrameDBID
}

// Raw returns the access to a bucket in this place.
func (p Place) Raw(id wire.FrameDBID, files Files) Raw { return Raw{Files: files, s3: p.s3, id: id} }

// Count returns how many bodies the bucket has on the disk or in the store.
func (r Raw) Count(t testing.TB) int {
	t.Helper()
	if r.s3 == nil {
		return len(Bodies(t, r.Dir.Path()))
	}
	return len(r.s3.Keys(s3Bucket, string(r.id)+".")) - 1 // one is the marker
}

// Damage changes a bit in the middle of an object's body.
func (r Raw) Damage(t testing.TB, key string) {
	t.Helper()
	if r.s3 == nil {
		r.Files.Damage(t, key)
		return
	}

	path := r.s3.Keys(s3Bucket, r.NameOf(t, key).String())[0]
	data := r.s3.Read(s3Bucket, path)
	data[len(data)/2] ^= 4
	r.s3.Write(s3Bucket, path, data)
}

// Hidden counts the rows and the bodies that belong to no object.
func (r Raw) Hidden(t testing.TB) int {
	t.Helper()
	var withBody int
	must(t, r.DB.QueryRow("SELECT COUNT(DISTINCT version) FROM framedb_chunks").Scan(&withBody))

	return r.SQL.Hidden(t) + max(r.Count(t)-withBody, 0)
}
