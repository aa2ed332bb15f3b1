package buckets_test

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets"
	"github.com/framedb/framedb/internal/persistent/buckets/checks"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/internal/test/testkit/storetest"
	"github.com/framedb/framedb/raftstore/state"
)

func TestDirWithTheMarkerOfAnotherBucketIsLeftAlone(t *testing.T) {
	t.Parallel()
	dir := buckets.New(buckets.Config{Node: "n1", Dir: t.TempDir()}).Folders().Dir(buckettest.RowOn("n1"))
	noError(t, dir.Create())
	noError(t, buckettest.WriteNoise(t, dir))

	noError(t, os.WriteFile(filepath.Join(dir.Path(), "bucket"), []byte("other ffffffffffffffff\n"), 0o600))
	buckettest.WantErrorCode(t, "remove", dir.Remove(t.Context(), []bodies.Name{{1}}), wire.CodeUnavailable)
	if got := buckettest.Bodies(t, dir.Path()); len(got) != 1 {
		t.Errorf("got the files %v, want the one that was written", got)
	}
}

func TestRemovalKeepsTheFilesThatANewBucketHasFound(t *testing.T) {
	t.Parallel()
	service, row := buckets.New(buckets.Config{Node: "n1", Dir: t.TempDir()}), buckettest.RowOn("n1")
	dir := service.Folders().Dir(row)
	noError(t, dir.Create())
	noError(t, buckettest.WriteNoise(t, dir))

	noError(t, service.RemoveBucket(t.Context(), row, nil))
	file, err := dir.File(bodies.Name{1}, buckettest.BodySize)
	noError(t, err)
	file.Close()

	row.Status.ObservedGeneration = 1
	noError(t, service.RemoveBucket(t.Context(), row, nil))
	if _, err := os.Stat(dir.Path()); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("got %v for the folder of a bucket that has been ready, want it gone", err)
	}
}

func TestRemoteWriteFailsIfOtherBytesArrive(t *testing.T) {
	t.Parallel()
	peer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		received, _ := io.ReadAll(r.Body)
		w.Header().Set(wire.HeaderChecksum, objects.SumOf(append(received, 0)).String())
	}))
	defer peer.Close()

	store := storetest.New()
	store.Must(t, state.RegisterNode{Node: wire.Node{Name: "n2", Address: peer.Listener.Addr().String(), Tags: []wire.NodeTag{"t"}}})
	dial := func(ctx context.Context, addr string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", addr)
	}
	service := buckets.New(buckets.Config{Node: "n1", View: store.View, Dial: dial})
	defer service.Close()

	bucket, err := service.Bucket(buckettest.RowOn("n2"))
	noError(t, err)
	buckettest.WantWords(t, buckettest.WriteNoise(t, bucket.Store), wire.CodeUnavailable, "other bytes")
}

// A commit whose answer is lost has deleted the announcement, and its put fails.
func testFailedPutSparesABodyThatMayBeCommitted(t *testing.T, database *mysqltest.Server) {
	store := &buckettest.HookedStore{}
	b := buckettest.New(t, database, store.Install)

	store.OnWrite = func(write func() error) error {
		noError(t, write())
		_, err := b.DB.Exec("DELETE FROM framedb_uploads")
		noError(t, err)
		return wire.ErrOutcomeUnknown
	}
	buckettest.WantErrorCode(t, "put", buckettest.PutNoise(t.Context(), b.Store, "a", buckettest.BodySize), wire.CodeOutcomeUnknown)

	buckettest.SweepAsOwner(t, b)
	buckettest.WantBodies(t, b, 1)
}

func testReadyBucketGetsNoEmptyHalf(t *testing.T, database *mysqltest.Server) {
	b := newInStore(t, database, false)
	b.row.Bodies = buckettest.RowOn("n1").Bodies
	b.ready()

	dir := b.service.Folders().Dir(&b.row)
	noError(t, dir.Destroy())
	noError(t, b.prepare())
	buckettest.WantErrorCode(t, "the folder", dir.Probe(), wire.CodeUnavailable)

	b.useNewDatabase(database)
	buckettest.WantWords(t, b.prepare(), wire.CodeUnavailable, "lost or replaced")
}

// A full disk has no room for a table.
func testCheckCreatesNoTable(t *testing.T, database *mysqltest.Server) {
	b := buckettest.New(t, database)
	tables := (&inStore{t: t, Files: b.Files}).tables
	before := tables()

	_, err := checks.Check(t.Context(), b.Catalog, b.Dir, func(wire.BackupProgress) {})
	noError(t, err)
	if got := tables(); got != before {
		t.Errorf("got %d tables, want the %d from before", got, before)
	}
}
