package sqlstore

import (
	"bytes"
	"cmp"
	"context"
	"database/sql"
	"errors"
	"io"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/buffers"
)

// lookupResult is the result of looking up a key in one statement.
type lookupResult struct {
	now  int64
	meta meta
	row  row
	data []byte          // the row's bytes; set only by readRow
	buf  *buffers.Buffer // holds data; may be nil
}

// statRow reads a key's metadata and its row's size and CRC-32 in one statement.
func (b *Backend) statRow(ctx context.Context, key objects.Key) (lookupResult, error) {
	var f lookupResult
	err := b.withRetries(ctx, "look", func(ctx context.Context) error {
		f = lookupResult{}
		var text []byte
		err := b.stmt.stat.QueryRowContext(ctx, []byte(key), string(key)).Scan(&f.now, &text, &f.row.present, &f.row.padded, &f.row.size, &f.row.crc)
		if err != nil {
			return err
		}
		if f.meta, err = committedMeta(text); err != nil {
			return err
		}
		return b.blamePage(&f.meta, f.row)
	})
	if b.survives(err) {
		return b.lookUpWithoutRow(ctx, key, err)
	}
	return f, b.noteDamage(ctx, key, version{}, err)
}

// readData reads the row's bytes and metadata, so a small read is one short statement. If that finds
// nothing, a slower one answers for any state of the key.
func (b *Backend) readData(ctx context.Context, key objects.Key) (lookupResult, error) {
	f, err := b.readRow(ctx, b.stmt.read, key)
	if errors.Is(err, sql.ErrNoRows) {
		return b.readRow(ctx, b.stmt.readAny, key)
	}
	return f, err
}

// readRow returns sql.ErrNoRows if the statement finds nothing. It copies the bytes,
// because the driver reuses its own.
func (b *Backend) readRow(ctx context.Context, read *sql.Stmt, key objects.Key) (f lookupResult, err error) {
	err = b.withRetries(ctx, "read", func(ctx context.Context) error {
		rows, err := read.QueryContext(ctx, string(key), string(key))
		if err != nil {
			return err
		}
		defer rows.Close()
		if !rows.Next() {
			return cmp.Or(rows.Err(), sql.ErrNoRows)
		}
		var now int64
		var text, data sql.RawBytes
		var padded sql.NullBool // NULL without a row
		if err := rows.Scan(&now, &text, &data, &padded); err != nil {
			return err
		}
		f = lookupResult{now: now, row: row{present: padded.Valid, padded: padded.Bool}}
		if f.meta, err = committedMeta(text); err != nil {
			return err
		}
		if err := b.blamePage(&f.meta, row{present: f.row.present, padded: f.row.padded, size: int64(len(data))}); err != nil {
			return err
		}

		if f.row.present {
			f.data, f.buf = b.keepRow(data)
		}
		return rows.Close()
	})
	if b.survives(err) {
		return b.lookUpWithoutRow(ctx, key, err)
	}
	return f, b.noteDamage(ctx, key, version{}, err)
}

// maxPooledRow is the size above which a buffer of the common pool would exceed objects.MaxBuffered.
const maxPooledRow = 4 << 20

// keepRow copies data into a buffer. The caller passes pooled, which may be nil, to releaseRow.
func (b *Backend) keepRow(data []byte) (kept []byte, pooled *buffers.Buffer) {
	switch {
	case len(data) > objects.MaxBuffered: // another program's row
		return bytes.Clone(data), nil
	case len(data) > maxPooledRow:
		pooled = b.largeRows.Get().(*buffers.Buffer)
	default:
		pooled = b.bufs.Get(len(data))
	}
	return append(pooled.Bytes[:0], data...), pooled
}

func newLargeRow() any { return &buffers.Buffer{Bytes: make([]byte, objects.MaxBuffered)} }

func (b *Backend) releaseRow(pooled *buffers.Buffer) {
	if pooled != nil && len(pooled.Bytes) == objects.MaxBuffered {
		b.largeRows.Put(pooled)
	} else {
		b.bufs.Put(pooled)
	}
}

// Stat compares the row's size and CRC-32, computed by the server, with the metadata. It
// fetches the bytes only of a foreign row, to compute the checksum.
func (b *Backend) Stat(ctx context.Context, key objects.Key) (objects.Info, error) {
	f, err := b.statRow(ctx, key)
	if err != nil {
		return objects.Info{}, err
	}
	switch resolve(&f.meta, f.row, f.now) {
	case stateRow, stateParts:
		return f.meta.info(key), nil
	case stateBroken:
		return objects.Info{}, flawError(&f)
	case stateCutOff:
		return objects.Info{}, b.noteDamage(ctx, key, f.meta.version, errCutOff(key, f.row.size, f.meta.size))
	case stateForeign:
		obj, err := b.Open(ctx, key, objects.GetOptions{})
		if err != nil {
			return objects.Info{}, err
		}
		return obj.Info(), obj.Close()
	}
	return objects.Info{}, notFound(key)
}

func notFound(key objects.Key) error {
	return wire.Errorf(wire.CodeNotFound, "there is no object %q", key)
}

func errCutOff(key objects.Key, got, want int64) error {
	return wire.Errorf(wire.CodeCorrupt, "object %q is damaged: the database returns only %d of its %d bytes; restore, replace or delete it", key, got, want)
}

// rereads limits the repeated reads after a checksum mismatch.
const rereads = 2

// GetBatch leaves all keys to Open.
func (b *Backend) GetBatch(context.Context, []objects.Key, int64) map[objects.Key]objects.Content {
	return nil
}

func errChangedRow(key objects.Key) error {
	return wire.Errorf(wire.CodeCorrupt, "object %q is damaged: its row does not match the stored checksum", key)
}

// lookUp reads a row completely. It rereads a row that does not match its metadata. Two
// equal reads show what the database holds; different ones mean damage in transit or a
// concurrent write.
func (b *Backend) lookUp(ctx context.Context, key objects.Key) (objects.Object, error) {
	return b.lookUpVersion(ctx, key, false)
}

// lookUpVersion is like lookUp. With evenFlawed, it also opens an object that is marked as damaged.
func (b *Backend) lookUpVersion(ctx context.Context, key objects.Key, evenFlawed bool) (objects.Object, error) {
	var last objects.Sum
	for try := 0; ; try++ {
		f, err := b.readData(ctx, key)
		if err != nil {
			return nil, err
		}
		if f.meta.flaw != "" && resolve(&f.meta, f.row, f.now) == stateAbsent {
			return nil, notFound(key)
		} else if f.meta.flaw != "" && !evenFlawed {
			return nil, flawError(&f)
		}
		sum := objects.SumOf(f.data)
		claimed := f.meta.exists() && f.meta.chunks == 0
		stored := claimed && f.meta.sum == sum && f.meta.size == int64(len(f.data))
		if !f.row.present || f.row.padded && !stored {
			if f.row = (row{}); resolve(&f.meta, f.row, f.now) == stateAbsent {
				return nil, notFound(key)
			}
			if f.meta.hasBody() {
				return &bodyObject{b: b, key: key, meta: f.meta, end: f.meta.size}, nil
			}
			return &partsObject{b: b, version: f.meta.version, meta: f.meta, info: f.meta.info(key), end: f.meta.size}, nil
		}
		switch {
		case stored:
			if f.meta.expired(f.now) {
				return nil, notFound(key)
			}
			return &rowObject{b: b, buf: f.buf, info: f.meta.info(key), data: f.data}, nil
		case f.meta.isCutOff(int64(len(f.data))):
			b.releaseRow(f.buf)
			if f.meta.expired(f.now) {
				return nil, notFound(key)
			}
			return nil, b.noteDamage(ctx, key, f.meta.version, errCutOff(key, int64(len(f.data)), f.meta.size))
		case !claimed, try > 0 && sum == last && !b.exclusive:
			info := objects.Info{Key: key, Size: int64(len(f.data)), Sum: sum, Foreign: true}
			return &rowObject{b: b, buf: f.buf, info: info, data: f.data}, nil
		case try == rereads:
			return nil, b.noteDamage(ctx, key, f.meta.version, errChangedRow(key))
		}
		last = sum
	}
}

// rowObject is an object that is in memory.
type rowObject struct {
	b    *Backend
	info objects.Info
	data []byte          // the unread bytes
	buf  *buffers.Buffer // holds them; may be nil
}

func (o *rowObject) Info() objects.Info { return o.info }

func (o *rowObject) Checked() bool { return true }

// Section keeps only a short range, so that its reader does not hold the whole row.
func (o *rowObject) Section(off, n int64) {
	whole, size := o.buf, int64(len(o.data))
	if o.data = o.data[off : off+n]; size > 512<<10 && n < size {
		o.data, o.buf = o.b.keepRow(o.data)
		o.b.releaseRow(whole)
	}
}

func (o *rowObject) Next(context.Context) ([]byte, error) {
	if len(o.data) == 0 {
		return nil, io.EOF
	}
	data := o.data
	o.data = nil
	return data, nil
}

func (o *rowObject) Close() error {
	o.b.releaseRow(o.buf)
	o.data, o.buf = nil, nil
	return nil
}
