package buckets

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

	"github.com/framedb/framedb/client/objects"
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

func TestPasserOpensNoFileWhileTheDiskHangs(t *testing.T) {
	s := New(Config{Node: "n1"})
	defer s.Close()
	p := &Passer{service: s, dir: &Dir{path: t.TempDir()}}

	path := p.dir.pathOf(bodies.Name{1})
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, nil, 0o600)); err != nil {
		t.Fatal(err)
	}

	wantFile := func(want bool) {
		file := p.Open(bodies.Name{1}, objects.Info{})
		if (file != nil) != want {
			t.Errorf("got the file %v, want one: %v", file, want)
		}
		file.Close()
	}
	wantFile(true)

	synctest.Test(t, func(t *testing.T) {
		recovers := make(chan struct{})
		defer close(recovers)

		_ = s.disk.Do(t.Context(), func() { <-recovers })
		wantFile(false)
	})
}

func TestCheckOwnerKeepsItsVerdictWhileTheDiskHangs(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	m := newMoving(t)
	folder := m.folder(m.from).path
	m.from.verdicts.Store(folder, verdict{}) // an outdated one

	// Opening a FIFO blocks until it has a writer.
	description := filepath.Join(folder, descriptionFile)
	m.must(syscall.Mkfifo(description, 0o600))
	result := make(chan error, 1)
	go func() { result <- m.from.CheckOwner(m.row()) }()

	testkit.Until(t, "the check returns", testkit.Holds(func() bool { return len(result) > 0 }))
	m.must(<-result)

	writer, err := os.OpenFile(description, os.O_WRONLY, 0)
	m.must(err)
	m.must(writer.Close())
	testkit.Until(t, "the disk counts as recovered", testkit.Holds(func() bool { return !m.from.disk.Hangs() }))
}
