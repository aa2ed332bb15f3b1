package objects

import (
	"bytes"
	"io"
	"maps"

	"github.com/zeebo/xxh3"

	"github.com/framedb/framedb/client/wire"
)

const (
	// MaxSize is the maximum size of an object outside a bucket, in bytes. It protects the database
	// from a runaway writer; the layouts allow more.
	MaxSize = 10 << 30
	// MaxBucketSize is the maximum size of an object in a bucket.
	MaxBucketSize = 64 << 30
)

// Source is the reader from which a backend gets an object. It returns io.EOF only if size
// and checksum match what the caller announced, so a backend that commits at io.EOF never
// stores wrong bytes.
type Source struct {
	r    io.Reader
	hash *xxh3.Hasher128
	n    int64
	size int64 // expected size, or -1 if unknown
	opts PutOptions
	err  error // sticky error, including io.EOF

	limit int64
}

func newSource(r io.Reader, opts PutOptions) *Source {
	s := &Source{r: r, hash: xxh3.New128(), size: -1, opts: opts, limit: MaxSize}
	if opts.Size != nil {
		s.size = *opts.Size
	}
	return s
}

// AllowBucketSize lets the object have up to MaxBucketSize instead of MaxSize. A backend calls it
// before its first read.
//
// Errors: ErrTooLarge, if the announced size is above that.
func (s *Source) AllowBucketSize() error {
	s.limit = MaxBucketSize
	return s.checkSize(s.size)
}

// checkSize returns a sticky error if the object may not have size bytes.
func (s *Source) checkSize(size int64) error {
	if s.err == nil && size > s.limit {
		s.err = tooLarge()
	}
	return s.err
}

// Read implements io.Reader. It reads nothing of an object whose announced size is too large.
//
// Errors: io.EOF at the end of an object with the announced size and checksum;
// ErrInvalidArgument if the size differs; ErrChecksum if the checksum differs;
// ErrTooLarge. Errors from the caller's reader are returned unchanged.
func (s *Source) Read(p []byte) (int, error) {
	if err := s.checkSize(s.size); err != nil {
		return 0, err
	}
	n, err := s.r.Read(p)
	return s.count(p[:n], err)
}

// ReadInPlace reads a whole object of 1 to limit bytes without a copy, if its reader is a *bytes.Reader.
// Otherwise it reads nothing, and returns nil. The backend must not change the bytes, or use them after Put.
//
// Errors: those of Read, except io.EOF.
func (s *Source) ReadInPlace(limit int) ([]byte, error) {
	r, isInMemory := s.r.(*bytes.Reader)
	if !isInMemory || s.n > 0 || r.Len() == 0 || r.Len() > limit {
		return nil, nil
	}
	if err := s.checkSize(s.size); err != nil {
		return nil, err
	}

	var data borrowed
	r.WriteTo(&data) // passes the reader's own slice in one call
	if _, err := s.count(data, io.EOF); err != io.EOF {
		return nil, err
	}
	return data, nil
}

// borrowed is a writer that keeps the slice that it is given.
type borrowed []byte

func (b *borrowed) Write(p []byte) (int, error) {
	*b = p
	return len(p), nil
}

// count checks what the caller's reader has returned.
func (s *Source) count(data []byte, err error) (int, error) {
	n := len(data)
	s.n += int64(n)
	s.hash.Write(data)
	switch {
	case s.checkSize(s.n) != nil:
		n = 0
	case s.size >= 0 && s.n > s.size:
		n, s.err = 0, wire.InField("size", wire.Errorf(wire.CodeInvalidArgument, "expected %d bytes, but received more", s.size))
	case err == io.EOF:
		s.err = s.atEnd()
	default:
		s.err = err
	}
	return n, s.err
}

func tooLarge() error {
	return wire.InField("size", wire.Errorf(wire.CodeTooLarge,
		"an object has at most %d GiB in a bucket, and %d GiB in any other instance", MaxBucketSize>>30, MaxSize>>30))
}

func (s *Source) atEnd() error {
	if s.size >= 0 && s.n != s.size {
		return wire.InField("size", wire.Errorf(wire.CodeInvalidArgument, "expected %d bytes, but received %d", s.size, s.n))
	}
	if s.opts.ChecksumAtEnd != nil {
		sum, err := s.opts.ChecksumAtEnd()
		if err != nil {
			return err
		}
		if sum != nil && *sum != s.Sum() {
			return s.sumMismatch(*sum)
		}
	}
	if sum := s.opts.Checksum; sum != nil && *sum != s.Sum() {
		return s.sumMismatch(*sum)
	}
	if s.opts.UserAtEnd != nil {
		maps.Copy(s.opts.User, s.opts.UserAtEnd(s.Sum()))
		if err := checkMetadata(s.opts.ContentType, s.opts.User); err != nil {
			return err
		}
	}
	return io.EOF
}

func (s *Source) sumMismatch(announced Sum) error {
	return wire.Errorf(wire.CodeChecksum, "checksum mismatch: received %v, expected %v", s.Sum(), announced)
}

// Size is how many bytes were read.
func (s *Source) Size() int64 { return s.n }

// Sum is the checksum of what was read.
func (s *Source) Sum() Sum { return s.hash.Sum128().Bytes() }

// Announced returns the size that the caller announced, or -1 if the size is unknown.
// Backends use it to size their buffers.
func (s *Source) Announced() int64 { return s.size }
