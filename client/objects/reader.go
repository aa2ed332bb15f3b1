package objects

import (
	"context"
	"io"
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/framedb/framedb/client/wire"
)

// Range is a byte range of an object, as in HTTP.
type Range struct {
	// Offset is the first byte. A negative offset counts from the end and is clamped to the
	// start.
	Offset int64
	// Length is the number of bytes. If it is negative or too large, the range extends to the
	// end.
	Length int64
}

// Within returns the range's offset and length in an object of this size.
//
// Errors: ErrRange.
func (r Range) Within(size int64) (off, n int64, err error) {
	off = r.Offset
	if off < 0 {
		off = max(size+off, 0)
	}
	if off >= size && r.Length != 0 || off > size {
		return 0, 0, wire.Errorf(wire.CodeRange, "the object has %d bytes, the range begins at %d", size, off)
	}
	n = size - off
	if r.Length >= 0 {
		n = min(n, r.Length)
	}
	return off, n, nil
}

// MaxBuffered is the most memory that a Reader of the Redis and SQL backends holds, in bytes. A read
// of more than MaxSize also holds the checksums of its blocks, which take up to 8 MiB.
const MaxBuffered = 6 << 20

// bytesPerSumByte is how many bytes of an object in a bucket have one byte of checksums.
const bytesPerSumByte = 8 << 10

// Reader reads an object or a range of it. It returns io.EOF only after all bytes have
// arrived and, for a whole object, match its checksum. It may return bytes before it
// fails. The Redis and SQL backends also verify each part of at most 4 MiB before
// returning it, which covers ranges too.
//
// Errors: ErrCorrupt; ErrConflict when the object was replaced or deleted and
// its bytes are gone (read it again); ErrNotFound when Redis has evicted a part of it; those of Store.
//
// Not safe for concurrent use.
type Reader struct {
	ctx       context.Context // from Get, because Read takes no context
	obj       Object
	hash      *xxh3.Hasher128 // nil for a range, a linked file or an already verified object
	isLean    bool
	offset    int64
	length    int64
	remaining int64
	buf       []byte
	err       error
}

func newReader(ctx context.Context, obj Object, opts GetOptions) (*Reader, error) {
	info := obj.Info()
	if len(opts.IfMatch) > 0 && !slices.Contains(opts.IfMatch, info.Sum) {
		return nil, wire.Errorf(wire.CodePrecondition, "the object %q has a different checksum", info.Key)
	}
	r := &Reader{ctx: ctx, obj: obj, isLean: opts.IsLeanFor(info.Size), length: info.Size, remaining: info.Size}
	if opts.Range == nil {
		if !obj.Checked() && !info.Linked {
			r.hash = xxh3.New128()
		}
		return r, nil
	}
	off, n, err := opts.Range.Within(info.Size)
	if err != nil {
		return nil, err
	}
	obj.Section(off, n)
	r.offset, r.length, r.remaining = off, n, n
	return r, nil
}

// Info returns the metadata of the whole object.
func (r *Reader) Info() Info { return r.obj.Info() }

// Section returns the range that is being read.
func (r *Reader) Section() (offset, length int64) { return r.offset, r.length }

// Buffered returns the most memory that this reader holds while its caller is slow, in
// bytes. The value is for the Redis and SQL backends.
func (r *Reader) Buffered() int64 {
	if r.length > MaxSize {
		return r.bufferedData() + r.length/bytesPerSumByte
	}
	return r.bufferedData()
}

func (r *Reader) bufferedData() int64 {
	size := r.obj.Info().Size
	limit := 2*r.length + 128<<10 // buffers have sizes that are powers of two
	if r.length < size {
		limit += 1 << 20 // a range is read in whole parts
	}
	if r.isLean {
		return min(limit, LeanBytes+128<<10)
	}
	if size > MaxBuffered {
		return min(limit, 5<<20) // only a row of a database is held whole
	}
	return min(limit, MaxBuffered)
}

func (r *Reader) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	for len(r.buf) == 0 {
		if r.err != nil {
			return 0, r.err
		}
		r.next()
	}
	n := copy(p, r.buf)
	r.buf = r.buf[n:]
	return n, nil
}

// WriteTo writes all that is left, without a buffer in between.
func (r *Reader) WriteTo(w io.Writer) (int64, error) {
	var written int64
	for {
		if len(r.buf) > 0 {
			n, err := w.Write(r.buf)
			written += int64(n)
			r.buf = r.buf[n:]
			if err != nil {
				return written, err
			}
		}
		switch {
		case r.err == io.EOF:
			return written, nil
		case r.err != nil:
			return written, r.err
		}
		r.next()
	}
}

// next sets buf or err. It withholds the last bytes until the checksum is verified.
func (r *Reader) next() {
	r.buf, r.err = nil, nil
	b, err := r.obj.Next(r.ctx)
	switch {
	case err == io.EOF && r.remaining == 0:
		r.err = r.verify()
	case err == io.EOF || err == nil && int64(len(b)) > r.remaining:
		r.err = r.corrupt("size mismatch")
	case err != nil:
		r.err = err
	default:
		r.take(b)
	}
}

func (r *Reader) take(b []byte) {
	r.remaining -= int64(len(b))
	if r.hash != nil {
		r.hash.Write(b)
		if r.remaining == 0 && r.verify() != io.EOF {
			r.err = r.verify()
			return
		}
	}
	r.buf = b
}

func (r *Reader) verify() error {
	if r.hash != nil && r.hash.Sum128().Bytes() != r.obj.Info().Sum {
		return r.corrupt("checksum mismatch")
	}
	return io.EOF
}

func (r *Reader) corrupt(reason string) error {
	return wire.Errorf(wire.CodeCorrupt, "object %q is damaged: %s", r.obj.Info().Key, reason)
}

// Close releases the reader. It may be called before the end of the object.
func (r *Reader) Close() error {
	r.buf = nil
	if r.err == nil {
		r.err = io.ErrClosedPipe
	}
	return r.obj.Close()
}

// ReadAll returns a whole, verified object of at most limit bytes. On error it returns no
// bytes.
//
// Errors: those of Get and of Reader, ErrTooLarge.
func (s *Store) ReadAll(ctx context.Context, key Key, limit int64) ([]byte, Info, error) {
	r, err := s.Get(ctx, key, GetOptions{})
	if err != nil {
		return nil, Info{}, err
	}
	defer r.Close()
	info := r.Info()
	if info.Size > limit {
		return nil, info, wire.Errorf(wire.CodeTooLarge, "object %q has %d bytes, more than %d", key, info.Size, limit)
	}
	data := make([]byte, info.Size)
	if _, err := io.ReadFull(r, data); err != nil {
		return nil, info, err
	}
	if info.Size == 0 {
		_, err = r.Read(make([]byte, 1))
		if err != io.EOF {
			return nil, info, err
		}
	}
	return data, info, nil
}
