package folders

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/framedb/framedb/internal/lib/freespace"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

const (
	// pieceSize is the size of one write. It fits the processor's cache, where the checksums find it.
	pieceSize = 256 << 10
	// strideSize is how many bytes are written between two looks at the free space. The kernel is
	// then told to flush them, so that the final sync has little left to do.
	strideSize = 4 << 20
)

// Room returns the bytes that bodies may still take on the disk. That includes the cache's.
func (d *Dir) Room() (int64, error) {
	free, err := d.free()
	return max(free+d.cache.Reclaimable(d.path), 0), err
}

// free returns the free space beyond the limit, which may be negative.
func (d *Dir) free() (int64, error) {
	disk, err := freespace.Of(d.path)
	if err != nil {
		return 0, d.explain(err)
	}

	minFree, _ := d.limit()
	return disk.Free - minFree, nil
}

func (d *Dir) checkRoom(n int64) error {
	n = max(n, 1)
	free, err := d.free()
	if err == nil && free < n && free+d.cache.Reclaimable(d.path) >= n {
		d.cache.Yield(n)
		free, err = d.free()
	}

	if err == nil && free < n {
		return d.diskFull()
	}
	return err
}

// Write implements bodies.Store. It leaves nothing behind unless the agent dies.
func (d *Dir) Write(_ context.Context, name bodies.Name, r io.Reader, size int64) error {
	if err := d.Probe(); err != nil {
		return err
	}
	if err := d.checkRoom(size); err != nil {
		return err
	}

	path := d.pathOf(name)
	w := &bodyWriter{dir: d, path: path, size: size}
	if d.isMember {
		defer d.incoming.begin(name)()
		w.path = d.incomingPathOf(name)
	}

	err := w.copyFrom(r)
	if w.file == nil {
		return err
	}

	if closeErr := w.file.Close(); err == nil {
		err = d.explain(closeErr)
	}
	if err == nil && d.isMember {
		err = d.explain(d.moveIn(w.path, path))
	}
	if err == nil {
		err = d.explain(d.folderSyncs.syncNameOf(path))
	}
	if err != nil {
		os.Remove(w.path) // if this fails too, the sweep removes the file
		return err
	}

	d.unrecorded.add(d.id, name)
	return nil
}

// bodyWriter writes one file.
type bodyWriter struct {
	dir                         *Dir
	path                        string
	file                        *os.File // nil before the first bytes, so that a write which has read nothing can be repeated
	size                        int64    // the bytes that will be written, or less if that is unknown
	written, flushed, allocated int64
}

func (w *bodyWriter) copyFrom(r io.Reader) error {
	buffer := w.dir.buffers.Get(pieceSize)
	defer w.dir.buffers.Put(buffer)

	for {
		n, readErr := fill(r, buffer.Bytes[:pieceSize])
		if readErr != nil && readErr != io.EOF {
			return readErr
		}
		if err := w.write(buffer.Bytes[:n]); err != nil {
			return err
		}
		if readErr == io.EOF {
			return w.dir.explain(w.file.Sync())
		}
	}
}

func (w *bodyWriter) write(piece []byte) error {
	if w.file == nil {
		if err := w.create(); err != nil {
			return w.dir.explain(err)
		}
	}

	if len(piece) == 0 {
		return nil
	}

	// One stride at a time, so that a put which stalls holds little space that it has not filled.
	if w.written >= w.allocated && w.written < w.size {
		w.allocated = min(w.written+strideSize, w.size)
		allocate(w.file, w.written, w.allocated-w.written)
	}

	if _, err := w.file.Write(piece); err != nil {
		return w.dir.explain(err)
	}
	w.written += int64(len(piece))
	if w.written-w.flushed < strideSize {
		return nil
	}

	startFlush(w.file, w.flushed, w.written-w.flushed)
	w.flushed = w.written
	return w.dir.checkRoom(0)
}

func (w *bodyWriter) create() (err error) {
	const flags, mode = os.O_WRONLY | os.O_CREATE | os.O_EXCL, 0o444

	w.file, err = os.OpenFile(w.path, flags, mode)
	if errors.Is(err, fs.ErrNotExist) { // some tools leave out empty folders when they copy a disk
		if err = w.dir.folderSyncs.makeFolder(filepath.Dir(w.path)); err == nil {
			w.file, err = os.OpenFile(w.path, flags, mode)
		}
	}
	if err != nil {
		return err
	}

	return w.file.Chmod(mode) // whatever the umask is
}

// fill is like io.ReadFull, but keeps the end of r apart from an io.ErrUnexpectedEOF that r returns.
func fill(r io.Reader, p []byte) (n int, err error) {
	for n < len(p) && err == nil {
		var more int
		more, err = r.Read(p[n:])
		n += more
	}
	return n, err
}
