//go:build linux

package members_test

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets"
	"github.com/framedb/framedb/internal/persistent/buckets/cache"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/apitest"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
	"github.com/framedb/framedb/internal/test/testkit/objecttest"
	"github.com/framedb/framedb/internal/test/testkit/storetest"
	"github.com/framedb/framedb/internal/transfer/reststore"
	"github.com/framedb/framedb/raftstore/state"
)

// oneStore is an agent's only instance.
type oneStore struct{ store *objects.Store }

func (o oneStore) Store(wire.FrameDBID) *objects.Store                { return o.store }
func (oneStore) Usage(context.Context, wire.FrameDBID) (int64, error) { return 0, nil }

// serve starts an API on the first member's node.
func (b *trio) serve() *apitest.API {
	row, raft := b.row(), storetest.New()
	spec := wire.StorageSpec{Exclusive: true, NodeTag: "site", Copies: 3, Bodies: row.Bodies}
	raft.Must(b, state.CreateStorage{ID: row.ID, Spec: spec, Password: "own"})
	created, _ := raft.View().Persistent(row.ID)
	raft.Must(b, state.SetCopies{ID: row.ID, CreateIndex: created.CreateIndex, Record: json.RawMessage(`1`), Members: row.Members})

	first := b.all()[0]
	service := buckets.New(buckets.Config{
		Node: first.name, Dir: filepath.Dir(first.Path()), View: raft.View,
		Catalogs: func(_ context.Context, _ wire.FrameDBID, f func(bodies.Catalog) error) error { return f(b.catalog) },
	})
	b.Cleanup(service.Close)

	return apitest.StartWith(b, func(cfg *httpapi.Config) { cfg.Objects, cfg.Buckets = oneStore{b.store}, service })
}

// sweptBackend adds the sweep, which has no route.
type sweptBackend struct {
	*reststore.Backend
	direct *objects.Store
}

func (s sweptBackend) Sweep(ctx context.Context, ages objects.SweepAges) (objects.Swept, error) {
	return s.direct.Sweep(ctx, ages)
}

func TestMembersPassStoreSuiteThroughAnAgent(t *testing.T) {
	testkit.Slow(t)
	t.Setenv("FRAMEDB_TEST_ENGINE", "mariadb") // three copies never run on SQLite
	database := buckettest.StartDatabase(t)

	apitest.EachWay(t, func(t *testing.T, way apitest.Way) {
		suite := buckettest.SuiteOf(func(t testing.TB) (*objects.Store, objecttest.RawAccess) {
			b := newTrio(t, database)
			return objects.New(sweptBackend{way.To(t, b.serve().Socket, nil).Backend("corpus"), b.store}), b
		})
		suite.Direct = false
		objecttest.Run(t, suite)
	})
}

func TestMemberPassesItsOwnFileUnlessThatIsBad(t *testing.T) {
	testkit.Slow(t)
	t.Setenv("FRAMEDB_TEST_ENGINE", "mariadb")
	b := newTrio(t, buckettest.StartDatabase(t))
	transport := apitest.OverConnection.To(t, b.serve().Socket, nil)
	store := objects.New(transport.Backend("corpus"))

	wantContent := func(wantRequests int64) {
		t.Helper()
		got, _, err := store.ReadAll(t.Context(), "clip", buckettest.BodySize)
		if requests := transport.Requests.Load(); err != nil || !bytes.Equal(got, contentOf("clip")) || requests != wantRequests {
			t.Fatalf("got %d bytes, %v and %d requests, want the content and %d", len(got), err, requests, wantRequests)
		}
	}

	b.put("clip")
	wantContent(0)

	// The program finds the wrong bit, and gets another member's bytes over HTTP.
	buckettest.FlipBit(t, b.fileOf(b.all()[0], "clip"))
	wantContent(1)
	b.settle()
	b.wantFiles("clip")

	noError(t, os.Remove(b.fileOf(b.all()[0], "clip")))
	wantContent(1)
}

func TestPasserPassesNoFileThatItsRecipientCouldChange(t *testing.T) {
	a := apitest.Start(t)
	files := a.Bucket("corpus", buckettest.StartDatabase(t))
	store := objects.New(apitest.OverConnection.To(t, a.Socket, nil).Backend("corpus"))
	info, err := store.Put(t.Context(), "clip", bytes.NewReader(contentOf("clip")), objects.PutOptions{})
	noError(t, err)

	stranger := a.Buckets.Cache().Passer("corpus", &cache.Recipient{User: uint32(os.Getuid()) + 1, Groups: []uint32{}})
	name := files.NameOf(t, "clip")
	for mode, wantFile := range map[os.FileMode]bool{0o444: true, 0o446: false} {
		noError(t, os.Chmod(files.PathOf(t, "clip"), mode))

		for _, file := range []*os.File{stranger.Open(name, info), stranger.OpenVerified(t.Context(), name, info)} {
			if (file != nil) != wantFile {
				t.Errorf("mode %v: got the file %v, want one: %v", mode, file, wantFile)
			}
			file.Close()
		}
	}
}
