//go:build !race

package folders_test

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
)

// zeros is an endless source, which counts what it gives.
type zeros struct{ given int64 }

func (z *zeros) Read(p []byte) (int, error) {
	clear(p)
	z.given += int64(len(p))
	return len(p), nil
}

// sparseStore takes only zeros. It discards them, and leaves a file of their size that is one hole.
type sparseStore struct {
	bodies.Store
	pathOf func(bodies.Name) string
}

func (s *sparseStore) Write(ctx context.Context, name bodies.Name, r io.Reader, _ int64) error {
	size, err := io.Copy(io.Discard, r)
	if err != nil {
		return err
	}
	if err := s.Store.Write(ctx, name, r, 0); err != nil {
		return err
	}

	if err := os.Chmod(s.pathOf(name), 0o644); err != nil {
		return err
	}
	return os.Truncate(s.pathOf(name), size)
}

// The test hashes 128 GiB twice.
func TestLargestObjectIsStoredAndRebuilt(t *testing.T) {
	testkit.Wide(t)
	t.Parallel()
	server, store := buckettest.StartDatabase(t), &sparseStore{}
	b := buckettest.New(t, server, func(config *bodies.Bucket) { store.Store, config.Store = config.Store, store })
	store.pathOf = func(name bodies.Name) string { return filepath.Join(b.Dir.Path(), name.String()[:2], name.String()) }
	r := recorded{checked: checked{T: t, Bucket: b}, server: server}

	announced := &zeros{}
	_, err := b.Put(t.Context(), "a", announced, objects.PutOptions{Size: new(int64(objects.MaxBucketSize + 1))})
	if wire.CodeOf(err) != wire.CodeTooLarge || announced.given > 0 {
		t.Errorf("got %v after %d bytes, want too_large before the first", err, announced.given)
	}

	_, err = b.Put(t.Context(), "a", io.LimitReader(&zeros{}, objects.MaxBucketSize+1), objects.PutOptions{})
	buckettest.WantErrorCode(t, "a stream with one byte more", err, wire.CodeTooLarge)
	buckettest.SweepAsOwner(t, b)
	if left := b.Files.Hidden(t) + len(r.entries()); left > 0 {
		t.Errorf("got %d rows or files of the refused objects, want none", left)
	}

	_, err = b.Put(t.Context(), "a", io.LimitReader(&zeros{}, objects.MaxBucketSize), objects.PutOptions{})
	noError(t, err)

	r.writeRecords(0)
	rebuilt, report := r.rebuild()
	rebuilt.wantEntries(r.entries())
	if report.Bytes != objects.MaxBucketSize {
		t.Errorf("got %+v, want all of the object rebuilt", report)
	}

	end, err := rebuilt.Get(t.Context(), "a", objects.GetOptions{Range: &objects.Range{Offset: objects.MaxBucketSize - 3, Length: -1}})
	noError(t, err)
	defer end.Close()
	if got, err := io.ReadAll(end); string(got) != "\x00\x00\x00" || err != nil {
		t.Errorf("got %q and %v, want the last three bytes", got, err)
	}
}
