package sqlstore

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"io"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/buffers"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/unreadable"
)

// bodyPiece is the size of one read. It fits the processor's cache, so that the bytes are fetched
// from memory only once for their checksums and their transfer.
const bodyPiece = 4 * bodies.BlockSize

// errReplaced is returned when a body is gone because its object has another version by now.
var errReplaced = wire.Errorf(wire.CodeConflict, "the object was replaced or deleted while it was read")

// maxLookups limits how often a key is looked up whose bodies are swept before they can be opened.
const maxLookups = 8

// Open reads a row completely, and begins to read any other object. It opens a body at once, so that the
// reader keeps its version.
func (b *Backend) Open(ctx context.Context, key objects.Key, opts objects.GetOptions) (objects.Object, error) {
	for lookups := 1; ; lookups++ {
		obj, err := b.lookUp(ctx, key)
		if parts, hasParts := obj.(*partsObject); hasParts {
			parts.isLean = opts.IsLeanFor(parts.meta.size)
		}

		body, isBody := obj.(*bodyObject)
		if !isBody {
			return obj, err
		}

		if opts.Range == nil && opts.Take != nil && body.offer(ctx, opts.Take) {
			return body, nil
		}

		err = body.begin(ctx, opts.Range)
		if err == nil {
			return body, nil
		}
		if err != errReplaced || lookups == maxLookups {
			return nil, err
		}
	}
}

// bodyObject reads a body, and verifies each block before it returns any of its bytes.
type bodyObject struct {
	b        *Backend
	key      objects.Key
	meta     meta
	off, end int64 // the next byte, and the end of the section

	sums   []byte        // from the block that contains off, to the last of the section; nil before they are loaded
	body   io.ReadCloser // at the block that contains off; nil if it must be opened
	buffer *buffers.Buffer

	checking bool // see bodies.Section.Check

	// members are those of a bucket with three copies. The first one is read, and with isPinned no other.
	members  []bodies.Member
	isPinned bool
	// isFetch says that a member reads the body to replace its own file.
	isFetch bool
}

func (o *bodyObject) Info() objects.Info { return o.meta.info(o.key) }

// Checked is true, although the bytes are not in memory. See extentSum.
func (o *bodyObject) Checked() bool { return true }

func (o *bodyObject) Section(off, n int64) {
	if off != o.off || off+n != o.end {
		o.closeBody()
		o.off, o.end, o.sums = off, off+n, nil
	}
}

// blocks returns the range of the blocks that contain the rest of the section.
func (o *bodyObject) blocks() (from, to int64) {
	const size = bodies.BlockSize
	return o.off / size * size, min((o.end+size-1)/size*size, o.meta.size)
}

// offer reports whether the caller has opened the body itself; see objects.GetOptions.Take.
func (o *bodyObject) offer(ctx context.Context, take func(objects.Body) bool) bool {
	sums := func() ([]byte, error) { return o.loadSums(ctx) }
	return take(objects.Body{Name: o.meta.version, Info: o.Info(), Sums: sums})
}

func (o *bodyObject) begin(ctx context.Context, r *objects.Range) error {
	if o.b.bucket == nil {
		return wire.Errorf(wire.CodeForbidden, "object %q belongs to a bucket: read it through an agent", o.key)
	}

	if r != nil {
		off, n, err := r.Within(o.meta.size)
		if err != nil || n == 0 {
			return nil // nothing will be read
		}
		o.Section(off, n)
	}
	return o.try(ctx, func() error { return nil })
}

func (o *bodyObject) Next(ctx context.Context) ([]byte, error) {
	if o.off >= o.end {
		return nil, io.EOF
	}
	if o.buffer == nil {
		o.buffer = o.b.bufs.Get(bodyPiece)
	}

	from, to := o.blocks()
	piece := o.buffer.Bytes[:min(bodyPiece, to-from)]
	if err := o.try(ctx, func() error { return o.read(ctx, piece) }); err != nil {
		return nil, err
	}

	blocks := (len(piece) + bodies.BlockSize - 1) / bodies.BlockSize
	o.sums = o.sums[blocks*bodies.SumSize:]

	piece = piece[o.off-from : min(int64(len(piece)), o.end-from)]
	o.off += int64(len(piece))
	return piece, nil
}

// try calls f with an open body. It opens the body again after a broken connection. It does the same
// once after wrong bytes, which may come from the network or a cache, and waits for a body that a store
// may not show yet.
func (o *bodyObject) try(ctx context.Context, f func() error) error {
	if o.isPinned {
		return o.readCopy(ctx, f)
	} else if o.b.bucket.Members != nil {
		return o.tryCopies(ctx, f)
	}

	attempt := func(doubt bool) error {
		read := func() error { return o.withBody(ctx, doubt, f) }
		return o.b.awaitStore(ctx, func() error { return o.judged(ctx, read) })
	}

	err := attempt(false)
	if isDamage(err) {
		err = attempt(true)
	}
	if !isDamage(err) {
		return err
	}

	if isMissing(err) && o.b.bucket.Lag != nil {
		if swept := o.checkVersion(ctx); swept != nil {
			return swept
		}

		interrupted := o.b.bucket.Lag.Await(ctx, time.UnixMilli(o.meta.modified), func() bool {
			err = attempt(true)
			return isMissing(err)
		})
		if interrupted != nil {
			return contextError(ctx, nil)
		}
		if !isDamage(err) {
			return err
		}
	}
	return o.explainDamage(ctx, err)
}

// withBody calls f with an open body, and closes that after a failure.
func (o *bodyObject) withBody(ctx context.Context, doubt bool, f func() error) error {
	err := o.open(ctx, doubt)
	if err == nil {
		err = f()
	}
	if err != nil {
		o.closeBody()
	}
	return err
}

// isDamage reports whether a body's bytes are wrong or gone.
func isDamage(err error) bool {
	_, failsAlone := errors.AsType[unreadable.Error](err)
	return errors.Is(err, wire.ErrCorrupt) && !failsAlone
}

func isMissing(err error) bool {
	_, is := errors.AsType[bodies.MissingError](err)
	return is
}

// checkVersion fails if the object has been replaced or deleted, so that its body may have been swept.
func (o *bodyObject) checkVersion(ctx context.Context) error {
	now, err := o.b.statRow(ctx, o.key)
	if err == nil && now.meta.version != o.meta.version {
		return errReplaced
	}
	return err
}

// explainDamage tells a damaged body from one that was swept, and marks it.
func (o *bodyObject) explainDamage(ctx context.Context, cause error) error {
	if err := o.checkVersion(ctx); err != nil {
		return err
	}
	if errors.Is(cause, ErrDamagedPage) && o.b.hasStandbys() {
		return cause
	}

	damage := wire.Errorf(wire.CodeCorrupt, "object %q is damaged: %s; restore, replace or delete it", o.key, wire.AsError(cause).Message)
	return o.b.noteDamage(ctx, o.key, o.meta.version, damage)
}

func (o *bodyObject) open(ctx context.Context, doubt bool) (err error) {
	if o.sums == nil {
		if o.sums, err = o.loadSums(ctx); err != nil {
			return err
		}
	}

	if o.body == nil {
		from, to := o.blocks()
		section := bodies.Section{Name: bodies.Name(o.meta.version), Size: o.meta.size, Offset: from, Length: to - from, Doubt: doubt, Check: o.checking}
		section.IsLast = o.b.tables == hiddenTables // the only hidden bodies are the parts of uploads
		o.body, err = o.store().Open(ctx, section)
	}
	return err
}

// loadSums returns the checksums from the block that contains off. They take 128 KiB for each GiB.
func (o *bodyObject) loadSums(ctx context.Context) ([]byte, error) {
	first, end := int(o.off/extentSize), int((o.end-1)/extentSize)+1

	all := make([]byte, 0, min(int64(end-first)*extentSums, (o.meta.size/bodies.BlockSize+1)*bodies.SumSize))
	var next int
	err := o.b.withRetries(ctx, "read checksums", func(ctx context.Context) error {
		all, next = all[:0], first
		rows, err := o.b.stmt.chunks.QueryContext(ctx, o.meta.version[:], first, end)
		if err != nil {
			return err
		}
		defer rows.Close()

		for rows.Next() {
			var n int
			var sum, sums sql.RawBytes
			if err := rows.Scan(&n, &sum, &sums); err != nil {
				return err
			}
			if n == next && bytes.Equal(sum, o.meta.extentSum(n, sums)) {
				all = append(all, sums...)
				next++
			} else if n == next && len(sums)%pagePayload == 0 && o.b.hasStandbys() {
				return PageError("the database returns only %d bytes of the checksums of %q", len(sums), o.key)
			}
		}
		return rows.Err()
	})
	if err != nil {
		return nil, err
	}

	if next != end {
		return nil, wire.Errorf(wire.CodeCorrupt, "its checksums in the database are missing or wrong")
	}
	return all[o.off%extentSize/bodies.BlockSize*bodies.SumSize:], nil
}

// read fills piece with the next blocks, and verifies them.
func (o *bodyObject) read(ctx context.Context, piece []byte) error {
	from, _ := o.blocks()
	_, err := io.ReadFull(o.body, piece)

	switch {
	case ctx.Err() != nil:
		return contextError(ctx, nil)
	case errors.Is(err, wire.ErrUnavailable):
		return err
	case err != nil:
		return wire.Errorf(wire.CodeCorrupt, "its body cannot be read after byte %d (%v)", from, err)
	case !bodies.Verify(piece, o.sums):
		return wire.Errorf(wire.CodeCorrupt, "its body has changed between the bytes %d and %d", from, from+int64(len(piece)))
	}
	return nil
}

func (o *bodyObject) closeBody() {
	if o.body != nil {
		o.body.Close()
		o.body = nil
	}
}

func (o *bodyObject) Close() error {
	o.closeBody()
	o.b.bufs.Put(o.buffer)
	o.buffer = nil
	return nil
}
