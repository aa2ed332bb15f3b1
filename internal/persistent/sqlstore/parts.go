package sqlstore

import (
	"context"
	"database/sql"
	"io"
	"slices"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/buffers"
)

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
	perLoad int      // bytes
	isLean  bool     // see objects.GetOptions.Lean
}

// load is a range of parts that one statement reads.
type load struct {
	first, last int // parts first to last-1
	bufs        []*buffers.Buffer
	verified    [][]byte // the verified parts, in bufs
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
// connection. objects.Reader.Buffered depends on these values.
const (
	loadBytes = 10 * maxChunk
	loads     = 2
)

// load waits for the parts that start at off. It reuses the previous load's buffers for
// read-ahead.
func (o *partsObject) load(ctx context.Context) error {
	if o.last != nil {
		o.begin(ctx, o.last)
	} else {
		o.next = int(o.off / o.meta.chunkSize)
		n := loads
		if o.perLoad = loadBytes; o.isLean {
			n, o.perLoad = 1, objects.LeanBytes
		}
		for range n {
			o.begin(ctx, &load{})
		}
	}
	l := o.ahead[0]
	<-l.done
	switch {
	case l.err != nil:
		o.Close()
		return l.err
	case !l.complete():
		o.Close()
		return o.missing(ctx, l.damaged)
	}
	l.cancel()
	o.loaded, o.last, o.ahead = l.verified, l, o.ahead[1:]
	return nil
}

// begin starts a goroutine that reads the next parts, if there are any. The goroutine ends
// with its query, and Close waits for it.
func (o *partsObject) begin(ctx context.Context, l *load) {
	first, last := o.next, int((o.end-1)/o.meta.chunkSize)+1
	if first == last {
		return
	}
	last = min(last, first+max(o.perLoad/int(o.meta.chunkSize), 1))
	o.next = last
	*l = load{first: first, last: last, bufs: l.bufs, done: make(chan struct{})}
	ctx, l.cancel = context.WithCancel(ctx)
	o.ahead = append(o.ahead, l)
	go func() {
		defer close(l.done)
		for range rereads {
			if l.err = o.query(ctx, l); l.err != nil || l.complete() {
				return
			}
		}
	}()
}

// query reads the parts of l, up to the first missing or damaged one.
func (o *partsObject) query(ctx context.Context, l *load) error {
	return o.b.withRetries(ctx, "read parts", func(ctx context.Context) error {
		l.verified, l.damaged = nil, false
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
			if n != l.first+len(l.verified) {
				return nil
			}
			if got := objects.SumOf(data); string(got[:]) != string(sum) || int64(len(data)) != o.partSize(n) {
				l.damaged = true
				return nil
			}
			o.keep(l, data)
		}
		return rows.Err()
	})
}

// keep copies a verified part into the load's next buffer.
func (o *partsObject) keep(l *load, data []byte) {
	i := len(l.verified)
	if i == len(l.bufs) {
		l.bufs = append(l.bufs, o.b.bufs.Get(int(min(o.meta.chunkSize, wire.MaxFrame))))
	}
	l.verified = append(l.verified, append(l.bufs[i].Bytes[:0], data...))
}

func (l *load) complete() bool { return len(l.verified) == l.last-l.first }

func (o *partsObject) partSize(n int) int64 {
	return min(o.meta.chunkSize, o.meta.size-int64(n)*o.meta.chunkSize)
}

// missing returns the reason why a load is incomplete.
func (o *partsObject) missing(ctx context.Context, damaged bool) error {
	f, err := o.b.statRow(ctx, o.info.Key)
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
	if o.last != nil && !slices.Contains(o.ahead, o.last) {
		o.ahead = append(o.ahead, o.last)
	}
	for _, l := range o.ahead {
		for _, buf := range l.bufs {
			o.b.bufs.Put(buf)
		}
	}
	o.loaded, o.last, o.ahead = nil, nil, nil
	return nil
}
