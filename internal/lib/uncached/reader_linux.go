package uncached

import (
	"errors"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// directPiece is the size of one read from the disk, for which the kernel reads nothing ahead.
const directPiece = 1 << 20

// NewReader returns a reader that bypasses the page cache. It sees what the disk holds, and evicts
// nothing. f must be at a block's start. Where the file system cannot do that, the reader uses the cache.
func NewReader(f *os.File) io.ReadCloser {
	// The kernel needs a buffer that begins with a page.
	buffer, err := unix.Mmap(-1, 0, directPiece, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANONYMOUS)
	if err != nil {
		return f
	}

	r := &directReader{file: f, buffer: buffer}
	r.setFlags(unix.O_DIRECT)
	return r
}

// Drop frees the pages of a file that the disk has, so the next read reaches the disk or the server.
func Drop(f *os.File) { unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED) }

type directReader struct {
	file   *os.File
	buffer []byte // mapped; nil after Close
	rest   []byte
}

// setFlags ignores errors, because the file can be read either way.
func (r *directReader) setFlags(flags int) { unix.FcntlInt(r.file.Fd(), unix.F_SETFL, flags) }

func (r *directReader) Read(p []byte) (int, error) {
	if len(r.rest) == 0 {
		n, err := r.file.Read(r.buffer)
		if errors.Is(err, unix.EINVAL) { // the file system wants another alignment
			r.setFlags(0)
			n, err = r.file.Read(r.buffer)
		}
		if n == 0 {
			return 0, err
		}
		r.rest = r.buffer[:n]
	}

	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

func (r *directReader) Close() error {
	if r.buffer != nil {
		unix.Munmap(r.buffer)
		r.buffer, r.rest = nil, nil
	}
	return r.file.Close()
}
