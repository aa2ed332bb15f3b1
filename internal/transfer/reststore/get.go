package reststore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/buffers"
)

// pieceSize is how much is read at once, in bytes.
const pieceSize = 256 << 10

// Open begins the download, so that the object keeps its version if it is replaced meanwhile.
func (b *Backend) Open(ctx context.Context, key objects.Key, opts objects.GetOptions) (objects.Object, error) {
	if opts.Range != nil {
		return b.openRange(ctx, key, *opts.Range)
	}
	if o, err := b.openLocally(ctx, key); o != nil || err != nil {
		return o, err
	}

	res, err := b.do(ctx, http.MethodGet, key, askForStoredBytes)
	if errors.Is(err, wire.ErrCorrupt) {
		return b.openDamaged(ctx, key, err)
	} else if err != nil {
		return nil, err
	}

	info, err := infoOf(key, res)
	if err != nil {
		res.Body.Close()
		return nil, err
	}
	return &object{b: b, info: info, end: info.Size, body: res.Body}, nil
}

// openDamaged lets the first read report damage in the first bytes, as the other backends do. The
// caller still gets the metadata, if that can be read.
func (b *Backend) openDamaged(ctx context.Context, key objects.Key, damage error) (objects.Object, error) {
	res, err := b.do(ctx, http.MethodHead, key, nil) // Stat would ask again for a reason that is known
	if err != nil {
		return nil, damage
	}
	res.Body.Close()

	info, err := infoOf(key, res)
	if err != nil {
		return nil, damage
	}
	return &object{b: b, info: info, end: info.Size, damage: damage}, nil
}

// askForStoredBytes keeps net/http from decompressing an object that is stored compressed.
func askForStoredBytes(req *http.Request) {
	req.Header.Set("Accept-Encoding", "identity")
}

// openRange gets the metadata and a range of a known length with one request. For any other range
// it fetches the metadata, and the first read requests the bytes.
func (b *Backend) openRange(ctx context.Context, key objects.Key, r objects.Range) (objects.Object, error) {
	if end := r.Offset + r.Length; r.Offset >= 0 && end > r.Offset {
		// As with the other backends, Store reports a wrong range, and the first read reports damage.
		o, err := b.beginRange(ctx, key, r.Offset, end)
		if !errors.Is(err, wire.ErrRange) && !errors.Is(err, wire.ErrCorrupt) {
			return o, err
		}
	}

	info, err := b.Stat(ctx, key)
	if err != nil {
		return nil, err
	}
	return &object{b: b, info: info, end: info.Size}, nil
}

// beginRange returns ErrRange unless the answer is a range.
func (b *Backend) beginRange(ctx context.Context, key objects.Key, off, end int64) (objects.Object, error) {
	res, err := b.do(ctx, http.MethodGet, key, func(req *http.Request) {
		askForStoredBytes(req)
		askForRange(req, off, end)
	})
	if err != nil {
		return nil, err
	}

	var first, last int64
	info, err := infoOf(key, res)
	if err == nil {
		_, err = fmt.Sscanf(res.Header.Get("Content-Range"), "bytes %d-%d/%d", &first, &last, &info.Size)
	}
	if err != nil || last-first+1 != res.ContentLength {
		res.Body.Close()
		return nil, wire.ErrRange
	}
	return &object{b: b, info: info, off: first, end: last + 1, body: res.Body}, nil
}

func askForRange(req *http.Request, off, end int64) {
	req.Header.Set("Range", fmt.Sprintf("bytes=%d-%d", off, end-1))
}

// object is an open object that is downloaded in one request. If the download is
// interrupted, a new request resumes it or reports the cause.
type object struct {
	b    *Backend
	info objects.Info
	off  int64 // next byte
	end  int64
	body io.ReadCloser // nil unless a download is in progress
	buf  *buffers.Buffer
	idle int // consecutive reads without data

	damage error // what each read returns, if it is not nil
}

func (o *object) Info() objects.Info { return o.info }

func (o *object) Checked() bool { return false }

func (o *object) Section(off, n int64) {
	if o.body != nil && (off != o.off || off+n != o.end) {
		o.closeBody()
	}
	o.off, o.end = off, off+n
}

// maxIdle limits the consecutive reads without data.
const maxIdle = 3

func (o *object) Next(ctx context.Context) ([]byte, error) {
	if o.damage != nil {
		return nil, o.damage
	}
	if o.buf == nil {
		o.buf = o.b.bufs.Get(int(min(pieceSize, o.info.Size)))
	}

	n, err := o.read(ctx, o.buf.Bytes[:min(pieceSize, o.info.Size)])
	if err != nil {
		return nil, err
	}
	return o.buf.Bytes[:n], nil
}

// read returns either bytes or an error.
func (o *object) read(ctx context.Context, p []byte) (int, error) {
	for o.off < o.end {
		if o.body == nil {
			if err := o.requestRest(ctx); err != nil {
				return 0, err
			}
		}
		n, err := o.body.Read(p[:min(int64(len(p)), o.end-o.off)])
		o.off += int64(n)
		if err != nil {
			o.closeBody()
		}
		if n > 0 {
			o.idle = 0
			return n, nil
		}
		if o.idle++; o.idle >= maxIdle {
			return 0, broken(ctx, fmt.Errorf("%d bytes are missing: %w", o.end-o.off, err))
		}
	}
	return 0, io.EOF
}

// requestRest requests the remaining bytes.
func (o *object) requestRest(ctx context.Context) error {
	res, err := o.b.do(ctx, http.MethodGet, o.info.Key, func(req *http.Request) {
		req.Header.Set("If-Match", o.info.Sum.ETag())
		askForStoredBytes(req)
		if o.off > 0 || o.end < o.info.Size {
			askForRange(req, o.off, o.end)
		}
	})
	switch {
	case errors.Is(err, wire.ErrPrecondition), errors.Is(err, wire.ErrNotFound):
		return wire.Errorf(wire.CodeConflict, "object %q was replaced or deleted while it was read", o.info.Key)
	case err != nil:
		return err
	case res.ContentLength != o.end-o.off:
		res.Body.Close()
		return wire.Errorf(wire.CodeInternal, "the response has %d bytes instead of %d: is the address right?", res.ContentLength, o.end-o.off)
	}
	o.body = res.Body
	return nil
}

func (o *object) closeBody() {
	o.body.Close()
	o.body = nil
}

func (o *object) Close() error {
	if o.body != nil {
		o.closeBody()
	}
	o.off = o.end
	o.b.bufs.Put(o.buf)
	o.buf = nil
	return nil
}
