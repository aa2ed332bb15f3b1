package integration

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

func create(ctx context.Context, t *testing.T, s *objects.Store, key objects.Key, opts objects.PutOptions) *objects.Writer {
	t.Helper()
	w, err := s.Create(ctx, key, opts)
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(w.Abort)
	return w
}

func testWriterStoresAtClose(t *testing.T, s *objects.Store) {
	const key = "a b/100% é?#"
	for _, pieces := range [][]int{{}, {0}, {1, 2}, {256 << 10}, {256 << 10, 1}, {largeFile}, {5, largeFile, 200_000, 200_000, 5}} {
		putString(t, s, key, "previous")
		w := create(t.Context(), t, s, key, objects.PutOptions{ContentType: "video/mp4"})

		var want []byte
		for _, size := range pieces {
			piece := testkit.Noise("a", size)
			want = append(want, piece...)
			if n, err := w.Write(piece); n != size || err != nil {
				t.Fatalf("%v: got %d and %v, want %d", pieces, n, err, size)
			}
			clear(piece) // the caller may reuse its buffer
		}
		wantString(t, s, key, "previous")

		if err := w.Close(); err != nil {
			t.Fatalf("%v: %v", pieces, err)
		}
		w.Abort()

		got, info, err := s.ReadAll(t.Context(), key, 1<<20)
		if err != nil || !slices.Equal(got, want) || info.ContentType != "video/mp4" || w.Info().Sum != info.Sum {
			t.Errorf("%v: got %+v and %v, want what was written, and %+v", pieces, info, err, w.Info())
		}
		if _, err := w.Write([]byte("late")); !errors.Is(err, fs.ErrClosed) || w.Close() != nil {
			t.Errorf("%v: got %v from Write and %v from Close, want fs.ErrClosed and nil", pieces, err, w.Close())
		}
	}
}

func testWriterKeepsThePreviousObject(t *testing.T, s *objects.Store) {
	putString(t, s, "model", "previous")

	for _, size := range []int{10, largeFile} {
		for _, want := range []error{fs.ErrClosed, context.Canceled} {
			ctx, cancel := context.WithCancel(t.Context())
			w := create(ctx, t, s, "model", objects.PutOptions{})
			if _, err := w.Write(make([]byte, size)); err != nil {
				t.Fatal(err)
			}

			if want == fs.ErrClosed {
				w.Abort()
			}
			cancel()

			if err := w.Close(); !errors.Is(err, want) {
				t.Errorf("%d bytes: got %v from Close, want %v", size, err, want)
			}
			wantString(t, s, "model", "previous")
		}
	}
}

func testWriterReportsARefusal(t *testing.T, s *objects.Store) {
	if _, err := s.Create(t.Context(), "../model", objects.PutOptions{}); !errors.Is(err, wire.ErrInvalidArgument) {
		t.Errorf("got %v for an invalid key, want ErrInvalidArgument", err)
	}
	if _, err := s.Create(t.Context(), "model", objects.PutOptions{TTL: -1}); !errors.Is(err, wire.ErrInvalidArgument) {
		t.Errorf("got %v for an invalid TTL, want ErrInvalidArgument", err)
	}

	putString(t, s, "model", "previous")
	for _, size := range []int{10, largeFile} {
		for want, opts := range map[error]objects.PutOptions{
			wire.ErrPrecondition:    {Condition: objects.Condition{IfAbsent: true}},
			wire.ErrInvalidArgument: {Size: new(int64(5))},
			wire.ErrChecksum:        {Checksum: &objects.Sum{1}},
		} {
			w := create(t.Context(), t, s, "model", opts)
			for range 3 {
				if _, err := w.Write(make([]byte, size)); err != nil && !errors.Is(err, want) {
					t.Errorf("%d bytes: got %v from Write, want %v or no error", size, err, want)
				}
			}

			if err := w.Close(); !errors.Is(err, want) {
				t.Errorf("%d bytes: got %v from Close, want %v", size, err, want)
			}
			wantString(t, s, "model", "previous")
		}
	}
}
