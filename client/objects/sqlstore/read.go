package sqlstore

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"io"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// found is the result of looking up a key in one statement.
type found struct {
	now  int64
	meta meta
	row  row
	data []byte // the row's bytes; set only by readRow
}

// look reads a key's metadata and its row's size and CRC-32 in one statement.
func (b *Backend) look(ctx context.Context, key objects.Key) (found, error) {
	var f found
	err := b.withRetries(ctx, "look", func(ctx context.Context) error {
		f = found{}
		var text []byte
		err := b.stmt.stat.QueryRowContext(ctx, []byte(key), string(key)).Scan(&f.now, &text, &f.row.there, &f.row.padded, &f.row.size, &f.row.crc)
		if err != nil {
			return err
		}
		f.meta, err = decodeMeta(text)
		return err
	})
	return f, err
}

// lookData reads the row's bytes and metadata, so a small read is one short statement. If
// there is no row, it falls back to look.
func (b *Backend) lookData(ctx context.Context, key objects.Key) (found, error) {
	for range rereads {
		f, err := b.readRow(ctx, key)
		if !errors.Is(err, sql.ErrNoRows) {
			return f, err
		}
		if f, err = b.look(ctx, key); err != nil || !f.row.there {
			return f, err
		}
		// The row was created between the two statements.
	}
	return found{}, wire.Errorf(wire.CodeConflict, "the object %q keeps being created and deleted; retry later", key)
}

// readRow returns sql.ErrNoRows if there is no row. It copies the bytes into a buffer from
// rowBufs, because the driver reuses its own.
func (b *Backend) readRow(ctx context.Context, key objects.Key) (f found, err error) {
	err = b.withRetries(ctx, "read", func(ctx context.Context) error {
		rows, err := b.stmt.read.QueryContext(ctx, string(key), string(key))
		if err != nil {
			return err
		}
		defer rows.Close()
		if !rows.Next() {
			return cmp.Or(rows.Err(), sql.ErrNoRows)
		}
		var text, data sql.RawBytes
		r := row{there: true}
		if err := rows.Scan(&text, &data, &r.padded); err != nil {
			return err
		}
		f = found{row: r, data: append(b.takeRow(), data...)}
		if f.meta, err = decodeMeta(text); err != nil {
			return err
		}
		return rows.Close()
	})
	if err == nil && f.meta.expires > 0 { // the server's time is needed only to check expiry
		err = b.withRetries(ctx, "read the clock", func(ctx context.Context) error {
			return b.stmt.now.QueryRowContext(ctx).Scan(&f.now)
		})
	}
	return f, err
}

func (b *Backend) takeRow() []byte {
	if buf, ok := b.rowBufs.Get().(*[]byte); ok {
		return (*buf)[:0]
	}
	return nil
}

// Stat compares the row's size and CRC-32, computed by the server, with the metadata. It
// fetches the bytes only of a foreign row, to compute the checksum.
func (b *Backend) Stat(ctx context.Context, key objects.Key) (objects.Info, error) {
	f, err := b.look(ctx, key)
	if err != nil {
		return objects.Info{}, err
	}
	switch resolve(&f.meta, f.row, f.now) {
	case whole, parts:
		return f.meta.info(key), nil
	case foreign:
		obj, err := b.Open(ctx, key)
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

// rereads limits the repeated reads after a checksum mismatch.
const rereads = 2

// Open reads a row completely. It rereads a row that does not match its metadata. Two
// equal reads show what the database holds; different ones mean damage in transit or a
// concurrent write.
func (b *Backend) Open(ctx context.Context, key objects.Key) (objects.Object, error) {
	var last objects.Sum
	for try := 0; ; try++ {
		f, err := b.lookData(ctx, key)
		if err != nil {
			return nil, err
		}
		sum := objects.SumOf(f.data)
		claimed := f.meta.exists() && f.meta.chunks == 0
		stored := claimed && f.meta.sum == sum && f.meta.size == int64(len(f.data))
		if !f.row.there || f.row.padded && !stored {
			if f.row = (row{}); resolve(&f.meta, f.row, f.now) == absent {
				return nil, notFound(key)
			}
			return &partsObject{b: b, version: f.meta.version, meta: f.meta, info: f.meta.info(key), end: f.meta.size}, nil
		}
		switch {
		case stored:
			if f.meta.expired(f.now) {
				return nil, notFound(key)
			}
			return &rowObject{b: b, buf: f.data, info: f.meta.info(key), data: f.data}, nil
		case !claimed, try > 0 && sum == last && !b.exclusive:
			info := objects.Info{Key: key, Size: int64(len(f.data)), Sum: sum, Foreign: true}
			return &rowObject{b: b, buf: f.data, info: info, data: f.data}, nil
		case try == rereads:
			return nil, wire.Errorf(wire.CodeCorrupt, "object %q is damaged: its row does not match the stored checksum", key)
		}
		last = sum
	}
}

// rowObject is an object that is in memory.
type rowObject struct {
	b    *Backend
	info objects.Info
	data []byte // the unread bytes
	buf  []byte // the whole buffer, which Close returns to rowBufs
}

func (o *rowObject) Info() objects.Info { return o.info }

func (o *rowObject) Checked() bool { return true }

func (o *rowObject) Section(off, n int64) { o.data = o.data[off : off+n] }

func (o *rowObject) Next(context.Context) ([]byte, error) {
	if len(o.data) == 0 {
		return nil, io.EOF
	}
	data := o.data
	o.data = nil
	return data, nil
}

func (o *rowObject) Close() error {
	if buf := o.buf; buf != nil {
		o.b.rowBufs.Put(&buf)
	}
	o.data, o.buf = nil, nil
	return nil
}

// partsObject reads an object's parts in batches, with read-ahead. It holds no connection
// between statements, so a slow reader blocks no one and a copy within one pool cannot
// deadlock.
type partsObject struct {
	b       *Backend
	version version
	meta    meta
	info    objects.Info
	off     int64 // next byte of the object
	end     int64
	loaded  [][]byte // fetched parts, starting with the one that contains off
	last    *load    // the load that owns them
	ahead   []*load  // read-ahead loads, in order
	next    int      // the first part not yet requested
}

// load is a range of parts that one statement reads.
type load struct {
	first, last int // parts first to last-1
	bufs        [][]byte
	good        int // number of verified parts
	damaged     bool
	err         error
	cancel      context.CancelFunc
	done        chan struct{} // closed when the fields are final
}

func (o *partsObject) Info() objects.Info { return o.info }

func (o *partsObject) Checked() bool { return false }

func (o *partsObject) Section(off, n int64) { o.off, o.end = off, off+n }

func (o *partsObject) Next(ctx context.Context) ([]byte, error) {
	if o.off >= o.end {
		return nil, io.EOF
	}
	n := o.off / o.meta.chunkSize
	if len(o.loaded) == 0 {
		if err := o.load(ctx); err != nil {
			return nil, err
		}
	}
	part := o.loaded[0]
	o.loaded = o.loaded[1:]
	from := o.off - n*o.meta.chunkSize
	to := min(int64(len(part)), o.end-n*o.meta.chunkSize)
	o.off = n*o.meta.chunkSize + to
	return part[from:to], nil
}

// loadBytes is the size of one load, and loads is the number of loads kept in memory. All
// loads except the one being consumed are fetched concurrently, each on its own
// connection.
const (
	loadBytes = 4 << 20
	loads     = 2
)

// load waits for the parts that start at off. It reuses the previous load's buffers for
// read-ahead.
func (o *partsObject) load(ctx context.Context) error {
	if o.last != nil {
		o.begin(ctx, o.last)
	} else {
		o.next = int(o.off / o.meta.chunkSize)
		for range loads {
			o.begin(ctx, &load{})
		}
	}
	l := o.ahead[0]
	<-l.done
	switch {
	case l.err != nil:
		o.Close()
		return l.err
	case l.good < l.last-l.first:
		o.Close()
		return o.missing(ctx, l.damaged)
	}
	l.cancel()
	o.loaded, o.last, o.ahead = l.bufs[:l.good], l, o.ahead[1:]
	return nil
}

// begin starts a goroutine that reads the next parts, if there are any. The goroutine ends
// with its query, and Close waits for it.
func (o *partsObject) begin(ctx context.Context, l *load) {
	first, last := o.next, int((o.end-1)/o.meta.chunkSize)+1
	if first == last {
		return
	}
	last = min(last, first+max(loadBytes/int(o.meta.chunkSize), 1))
	o.next = last
	*l = load{first: first, last: last, bufs: l.bufs, done: make(chan struct{})}
	ctx, l.cancel = context.WithCancel(ctx)
	o.ahead = append(o.ahead, l)
	go func() {
		defer close(l.done)
		for range rereads {
			if l.err = o.query(ctx, l); l.err != nil || l.good == l.last-l.first {
				return
			}
		}
	}()
}

// query reads the parts of l, up to the first missing or damaged one.
func (o *partsObject) query(ctx context.Context, l *load) error {
	return o.b.withRetries(ctx, "read parts", func(ctx context.Context) error {
		l.good, l.damaged = 0, false
		rows, err := o.b.stmt.chunks.QueryContext(ctx, o.version[:], l.first, l.last)
		if err != nil {
			return err
		}
		defer rows.Close()
		for rows.Next() {
			var n int
			var sum, data sql.RawBytes
			if err := rows.Scan(&n, &sum, &data); err != nil {
				return err
			}
			if n != l.first+l.good {
				return nil
			}
			buf := l.take(l.good, data)
			if got := objects.SumOf(buf); string(got[:]) != string(sum) || int64(len(buf)) != o.partSize(n) {
				l.damaged = true
				return nil
			}
			l.good++
		}
		return rows.Err()
	})
}

// take copies data into the i-th buffer.
func (l *load) take(i int, data []byte) []byte {
	if i == len(l.bufs) {
		l.bufs = append(l.bufs, nil)
	}
	l.bufs[i] = append(l.bufs[i][:0], data...)
	return l.bufs[i]
}

func (o *partsObject) partSize(n int) int64 {
	return min(o.meta.chunkSize, o.meta.size-int64(n)*o.meta.chunkSize)
}

// missing returns the reason why a load is incomplete.
func (o *partsObject) missing(ctx context.Context, damaged bool) error {
	f, err := o.b.look(ctx, o.info.Key)
	if err != nil {
		return err
	}
	if f.meta.version != o.version && !damaged {
		return wire.Errorf(wire.CodeConflict, "object %q was replaced or deleted while it was read", o.info.Key)
	}
	return wire.Errorf(wire.CodeCorrupt, "object %q is damaged: a part of it is missing or has a different checksum", o.info.Key)
}

// Close cancels the read-ahead and waits for it.
func (o *partsObject) Close() error {
	for _, l := range o.ahead {
		l.cancel()
		<-l.done
	}
	o.loaded, o.last, o.ahead = nil, nil, nil
	return nil
}
