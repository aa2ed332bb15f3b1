package folders

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/buffers"
	"github.com/framedb/framedb/internal/lib/hang"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/test/testkit"
)

// hangingDisk is a store, and each of its bodies. One of its calls waits until recovers is closed.
type hangingDisk struct {
	bodies.Store
	hangsIn       string
	recovers      chan struct{}
	opens, closes atomic.Int32
}

func (d *hangingDisk) await(call string) {
	if call == d.hangsIn {
		<-d.recovers
	}
}

func (d *hangingDisk) Open(context.Context, bodies.Section) (io.ReadCloser, error) {
	d.opens.Add(1)
	d.await("open")
	return d, nil
}

func (d *hangingDisk) Read(p []byte) (int, error) {
	d.await("read")
	return copy(p, "disk"), nil
}

func (d *hangingDisk) Close() error {
	d.closes.Add(1)
	return nil
}

func readSection(ctx context.Context, store bodies.Store, p []byte) error {
	body, err := store.Open(ctx, bodies.Section{})
	if err != nil {
		return err
	}
	defer body.Close()

	_, err = io.ReadFull(body, p)
	return err
}

func TestOwnCopyFailsWhileItsDiskHangs(t *testing.T) {
	for _, call := range []string{"open", "read"} {
		synctest.Test(t, func(t *testing.T) {
			disk := &hangingDisk{hangsIn: call, recovers: make(chan struct{})}
			store := ownCopy{Store: disk, guard: &hang.Guard{Limit: diskLimit}, buffers: new(buffers.Pool)}

			piece := []byte("peer")
			for range 2 {
				if err := readSection(t.Context(), store, piece); !isWaitable(err) {
					t.Errorf("%s: got %v, want an error that is no damage", call, err)
				}
			}
			if opens, closes := disk.opens.Load(), disk.closes.Load(); opens != 1 || closes != 0 {
				t.Errorf("%s: got %d opens and %d closes while the disk hangs, want 1 and 0", call, opens, closes)
			}

			close(disk.recovers)
			synctest.Wait()
			if closes := disk.closes.Load(); closes != 1 || string(piece) != "peer" {
				t.Errorf("%s: got %d closes and %q after the late answer, want 1 and the caller's bytes", call, closes, piece)
			}

			if err := readSection(t.Context(), store, piece); err != nil || string(piece) != "disk" {
				t.Errorf("%s: got %q and %v after the disk has recovered, want its bytes", call, piece, err)
			}
		})
	}
}

func TestOwnCopyReadsAFileFromItsPosition(t *testing.T) {
	content, path := testkit.Noise("a", 3*pieceSize+1), filepath.Join(t.TempDir(), "body")
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	file, err := os.Open(path)
	if err == nil {
		_, err = file.Seek(bodies.BlockSize, io.SeekStart)
	}
	if err != nil {
		t.Fatal(err)
	}

	body := &ownBody{from: ownCopy{guard: &hang.Guard{Limit: diskLimit}, buffers: new(buffers.Pool)}, body: file}
	defer body.Close()
	if got, err := io.ReadAll(body); err != nil || !bytes.Equal(got, content[bodies.BlockSize:]) {
		t.Errorf("got %d bytes and %v, want the file after its first block", len(got), err)
	}
}

func TestCheckOwnerKeepsItsVerdictWhileTheDiskHangs(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	s, row := New(Config{Node: "n1", Dir: t.TempDir()}), &wire.PersistentInstance{ID: "corpus"}
	row.Bodies = &wire.Bodies{Node: "n1", Identity: "0123456789abcdef"}
	must(s.Dir(row).Create())
	folder := s.Dir(row).path
	s.verdicts.Store(folder, verdict{}) // an outdated one

	// Opening a FIFO blocks until it has a writer.
	description := filepath.Join(folder, descriptionFile)
	must(syscall.Mkfifo(description, 0o600))
	result := make(chan error, 1)
	go func() { result <- s.CheckOwner(row) }()

	testkit.Until(t, "the check returns", testkit.Holds(func() bool { return len(result) > 0 }))
	must(<-result)

	writer, err := os.OpenFile(description, os.O_WRONLY, 0)
	must(err)
	must(writer.Close())
	testkit.Until(t, "the disk counts as recovered", testkit.Holds(func() bool { return !s.disk.Hangs() }))
}

func isWaitable(err error) bool {
	return errors.Is(err, wire.ErrUnavailable) && wire.AsError(err).RetryAfter > 0
}
