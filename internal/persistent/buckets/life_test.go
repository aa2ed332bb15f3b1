package buckets_test

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/iotest"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

func TestBodyThroughItsLife(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	database := buckettest.StartDatabase(t)

	for name, test := range map[string]func(*testing.T, *mysqltest.Server){
		"OnlyLargeObjectsAreFiles":       testOnlyLargeObjectsAreFiles,
		"DownloadKeepsItsVersion":        testDownloadKeepsItsVersion,
		"StoreKeepsADeletedBody":         testStoreKeepsADeletedBody,
		"ReaderFollowsAReplacement":      testReaderFollowsAReplacement,
		"SweepKeepsStraysAndUploads":     testSweepKeepsStraysAndUploads,
		"UploadThatWasGivenUpIsRefused":  testUploadThatWasGivenUpIsRefused,
		"FailedWriteIsSwept":             testFailedWriteIsSwept,
		"BatchStoresBodiesWithRecords":   testBatchStoresBodiesWithRecords,
		"FailedBatchLeavesNothing":       testFailedBatchLeavesNothing,
		"BodyReplacesARowAlone":          testBodyReplacesARowWithoutMetadata,
		"MissingDiskIsNoDamage":          testMissingDiskIsNoDamage,
		"DamageGivesNoWrongByte":         testDamageGivesNoWrongByte,
		"ReadResumesAndRereads":          testReadResumesAndRereads,
		"WriteWaitsOnlyBeforeItHasBegun": testWriteWaitsOnlyBeforeItHasBegun,
		"StampKeepsOtherBucketsOut":      testStampKeepsOtherBucketsOut,
		"FailedPutSparesItsCommit":       testFailedPutSparesABodyThatMayBeCommitted,
		"ReadyBucketGetsNoEmptyHalf":     testReadyBucketGetsNoEmptyHalf,
		"CheckCreatesNoTable":            testCheckCreatesNoTable,
		"WritesGoOnBesideADamagedPage":   testIntactKeysAreWrittenBesideADamagedPage,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, database)
		})
	}
}

func testOnlyLargeObjectsAreFiles(t *testing.T, database *mysqltest.Server) {
	b := buckettest.New(t, database)

	for key, size := range map[objects.Key]int64{"small": bodies.MaxInline, "large": bodies.MaxInline + 1} {
		noError(t, buckettest.PutNoise(t.Context(), b.Store, key, size))
		_, err := b.Put(t.Context(), key+"-streamed", testkit.NoiseReader("s", size), objects.PutOptions{})
		noError(t, err)
	}
	buckettest.WantBodies(t, b, 2)

	for path, want := range map[string]os.FileMode{b.PathOf(t, "large"): 0o444, b.Dir.Path(): 0o700} {
		if info, err := os.Stat(path); err != nil || info.Mode().Perm() != want {
			t.Errorf("%s: got %v and %v, want the mode %v", path, info, err, want)
		}
	}
}

func testDownloadKeepsItsVersion(t *testing.T, database *mysqltest.Server) {
	b := buckettest.New(t, database)
	noError(t, buckettest.PutNoise(t.Context(), b.Store, "a", buckettest.BodySize))

	r, err := b.Get(t.Context(), "a", objects.GetOptions{})
	noError(t, err)
	defer r.Close()

	noError(t, b.Delete(t.Context(), "a", objects.Condition{}))
	buckettest.SweepAsOwner(t, b)
	buckettest.WantBodies(t, b, 0)

	if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, testkit.Noise("a", buckettest.BodySize)) {
		t.Errorf("got %d bytes and %v, want the whole version", len(got), err)
	}
}

func testStoreKeepsADeletedBody(t *testing.T, database *mysqltest.Server) {
	b := buckettest.New(t, database, func(b *bodies.Bucket) { b.Keep = 10 * time.Minute })
	noError(t, buckettest.PutNoise(t.Context(), b.Store, "a", buckettest.BodySize))
	noError(t, b.Delete(t.Context(), "a", objects.Condition{}))

	buckettest.SweepAsOwner(t, b)
	buckettest.WantBodies(t, b, 1)

	age(t, b, 11*time.Minute)
	buckettest.SweepAsOwner(t, b)
	buckettest.WantBodies(t, b, 0)
}

// age makes all announced and dead versions older.
func age(t *testing.T, b *buckettest.Bucket, by time.Duration) {
	t.Helper()
	_, err := b.DB.Exec("UPDATE framedb_uploads SET touched = touched - ?", by.Milliseconds())
	noError(t, err)
}

// The body is swept between the lookup of its row and its opening.
func testReaderFollowsAReplacement(t *testing.T, database *mysqltest.Server) {
	store := &buckettest.HookedStore{}
	b := buckettest.New(t, database, store.Install)
	noError(t, buckettest.PutNoise(t.Context(), b.Store, "a", buckettest.BodySize))

	store.OnOpen = func(_ bodies.Section, open func() (io.ReadCloser, error)) (io.ReadCloser, error) {
		store.OnOpen = nil
		noError(t, buckettest.PutNoise(t.Context(), b.Store, "a", buckettest.BodySize-1))
		buckettest.SweepAsOwner(t, b)
		return open()
	}
	buckettest.WantNoise(t, b.Store, "a", buckettest.BodySize-1)
}

func testSweepKeepsStraysAndUploads(t *testing.T, database *mysqltest.Server) {
	store := &buckettest.HookedStore{}
	b := buckettest.New(t, database, store.Install)
	noError(t, b.Dir.Write(t.Context(), bodies.Name{1}, testkit.NoiseReader("stray", buckettest.BodySize), buckettest.BodySize))

	store.OnWrite = func(write func() error) error {
		err := write()
		age(t, b, 14*time.Minute)
		buckettest.SweepAsOwner(t, b)
		return err
	}
	noError(t, buckettest.PutNoise(t.Context(), b.Store, "a", buckettest.BodySize))

	buckettest.SweepAsOwner(t, b)
	buckettest.WantBodies(t, b, 2)
	buckettest.WantNoise(t, b.Store, "a", buckettest.BodySize)
}

func testUploadThatWasGivenUpIsRefused(t *testing.T, database *mysqltest.Server) {
	store := &buckettest.HookedStore{}
	b := buckettest.New(t, database, store.Install)
	giveUp := func() {
		age(t, b, 16*time.Minute)
		buckettest.SweepAsOwner(t, b)
	}

	for when, hook := range map[string]func(func() error) error{
		"before the file exists": func(write func() error) error { giveUp(); return write() },
		"after it is written":    func(write func() error) error { defer giveUp(); return write() },
	} {
		store.OnWrite = hook
		buckettest.WantErrorCode(t, when, buckettest.PutNoise(t.Context(), b.Store, "a", buckettest.BodySize), wire.CodeConflict)

		_, err := b.Stat(t.Context(), "a")
		buckettest.WantErrorCode(t, when, err, wire.CodeNotFound)
		buckettest.SweepAsOwner(t, b)
		buckettest.WantBodies(t, b, 0)
	}
}

// The store has the body, but its answer is lost.
func testFailedWriteIsSwept(t *testing.T, database *mysqltest.Server) {
	store := &buckettest.HookedStore{}
	b := buckettest.New(t, database, store.Install)
	noError(t, buckettest.PutNoise(t.Context(), b.Store, "a", buckettest.BodySize))

	store.OnWrite = func(write func() error) error { return errors.Join(write(), wire.ErrUnavailable) }
	buckettest.WantErrorCode(t, "put", buckettest.PutNoise(t.Context(), b.Store, "a", buckettest.BodySize-1), wire.CodeUnavailable)

	buckettest.SweepAsOwner(t, b)
	buckettest.WantBodies(t, b, 1)
	buckettest.WantNoise(t, b.Store, "a", buckettest.BodySize)
}

func testMissingDiskIsNoDamage(t *testing.T, database *mysqltest.Server) {
	b := buckettest.New(t, database)
	noError(t, buckettest.PutNoise(t.Context(), b.Store, "kept", buckettest.BodySize))
	noError(t, buckettest.PutNoise(t.Context(), b.Store, "deleted", buckettest.BodySize))

	away := filepath.Join(t.TempDir(), "away")
	noError(t, os.Rename(b.Dir.Path(), away))
	noError(t, os.Mkdir(b.Dir.Path(), 0o700))

	_, _, err := b.ReadAll(t.Context(), "kept", buckettest.BodySize)
	buckettest.WantErrorCode(t, "get", err, wire.CodeUnavailable)
	buckettest.WantErrorCode(t, "put", buckettest.PutNoise(t.Context(), b.Store, "new", buckettest.BodySize), wire.CodeUnavailable)
	noError(t, b.Delete(t.Context(), "deleted", objects.Condition{}))
	_, err = b.Sweep(t.Context(), objects.SweepAges{})
	buckettest.WantErrorCode(t, "sweep", err, wire.CodeUnavailable)

	noError(t, os.Remove(b.Dir.Path())) // nothing was written there
	noError(t, os.Rename(away, b.Dir.Path()))
	buckettest.SweepAsOwner(t, b)
	buckettest.WantBodies(t, b, 1)
	buckettest.WantNoise(t, b.Store, "kept", buckettest.BodySize)
}

func testDamageGivesNoWrongByte(t *testing.T, database *mysqltest.Server) {
	b := buckettest.New(t, database)
	noError(t, buckettest.PutNoise(t.Context(), b.Store, "other", buckettest.BodySize))
	other, otherName := b.PathOf(t, "other"), b.NameOf(t, "other")

	change := func(query string, args ...any) error {
		_, err := b.DB.Exec(query, args...)
		return err
	}
	for key, damage := range map[string]func(path string, name bodies.Name) error{
		"changed bit": func(path string, _ bodies.Name) error { buckettest.FlipBit(t, path); return nil },
		"missing":     func(path string, _ bodies.Name) error { return os.Remove(path) },
		"cut off": func(path string, _ bodies.Name) error {
			return errors.Join(os.Chmod(path, 0o600), os.Truncate(path, buckettest.BodySize-1))
		},
		"no checksums": func(_ string, name bodies.Name) error {
			return change("DELETE FROM framedb_chunks WHERE version = ?", name[:])
		},
		"the file and the checksums of another": func(path string, name bodies.Name) error {
			const copySums = "REPLACE INTO framedb_chunks SELECT ?, n, sum, data FROM framedb_chunks WHERE version = ?"
			return errors.Join(os.Remove(path), os.Link(other, path), change(copySums, name[:], otherName[:]))
		},
	} {
		noError(t, buckettest.PutNoise(t.Context(), b.Store, objects.Key(key), buckettest.BodySize))
		noError(t, damage(b.PathOf(t, key), b.NameOf(t, key)))

		const from = buckettest.BodySize/2 - 10
		var got []byte
		r, err := b.Get(t.Context(), objects.Key(key), objects.GetOptions{Range: &objects.Range{Offset: from, Length: 20}})
		if err == nil {
			got, err = io.ReadAll(r)
			r.Close()
		}

		buckettest.WantErrorCode(t, key, err, wire.CodeCorrupt)
		if len(got) > 0 {
			t.Errorf("%s: got %d bytes of a damaged block", key, len(got))
		}
	}
}

func waitableError() error {
	err := wire.Errorf(wire.CodeUnavailable, "the other agent restarts")
	err.RetryAfter = time.Second
	return err
}

type replacedReader struct {
	io.Reader
	io.Closer
}

func testReadResumesAndRereads(t *testing.T, database *mysqltest.Server) {
	store := &buckettest.HookedStore{}
	b := buckettest.New(t, database, store.Install)
	noError(t, buckettest.PutNoise(t.Context(), b.Store, "a", buckettest.BodySize))

	var doubts []bool
	store.OnOpen = func(s bodies.Section, open func() (io.ReadCloser, error)) (io.ReadCloser, error) {
		doubts = append(doubts, s.Doubt)
		if len(doubts) == 2 {
			return nil, waitableError()
		}

		body, err := open()
		switch len(doubts) {
		case 1:
			return replacedReader{io.MultiReader(io.LimitReader(body, 300_000), iotest.ErrReader(waitableError())), body}, err
		case 3:
			return replacedReader{testkit.NoiseReader("wrong", s.Length), body}, err
		}
		return body, err
	}

	buckettest.WantNoise(t, b.Store, "a", buckettest.BodySize)
	if want := []bool{false, false, false, true}; !slices.Equal(doubts, want) {
		t.Errorf("got opens with the doubts %v, want %v", doubts, want)
	}
}

func testWriteWaitsOnlyBeforeItHasBegun(t *testing.T, database *mysqltest.Server) {
	store := &buckettest.HookedStore{}
	b := buckettest.New(t, database, store.Install)

	store.OnWrite = func(func() error) error {
		store.OnWrite = nil
		return waitableError()
	}
	noError(t, buckettest.PutNoise(t.Context(), b.Store, "a", buckettest.BodySize))

	writes := 0
	store.OnWrite = func(write func() error) error {
		writes++
		return errors.Join(write(), waitableError())
	}
	buckettest.WantErrorCode(t, "put", buckettest.PutNoise(t.Context(), b.Store, "a", buckettest.BodySize-1), wire.CodeUnavailable)
	if writes != 1 {
		t.Errorf("got %d writes of bytes that can be read only once, want 1", writes)
	}
	buckettest.WantNoise(t, b.Store, "a", buckettest.BodySize)
}

func testStampKeepsOtherBucketsOut(t *testing.T, database *mysqltest.Server) {
	b := buckettest.New(t, database)

	stranger := b.Config
	stranger.Identity = "ffffffffffffffff"
	_, err := buckettest.Open(t, b.DSN, stranger)
	buckettest.WantErrorCode(t, "the database of another bucket", err, wire.CodeConflict)

	grown := b.Config
	grown.Creating = false
	_, err = buckettest.Open(t, b.DSN, grown)
	noError(t, err)
	_, err = buckettest.Open(t, buckettest.NewDatabase(t, database), grown)
	buckettest.WantErrorCode(t, "an empty database in place of its own", err, wire.CodeUnavailable)

	noError(t, buckettest.PutNoise(t.Context(), b.Store, "a", 10))
	_, err = b.DB.Exec("DROP TABLE framedb_bucket")
	noError(t, err)
	_, err = buckettest.Open(t, b.DSN, stranger)
	buckettest.WantErrorCode(t, "the database of a plain instance", err, wire.CodeConflict)
}
