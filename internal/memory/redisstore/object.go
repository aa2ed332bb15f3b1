package redisstore

import (
	"context"
	"io"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/buffers"
)

// object is an open object that is read block by block. Of a block that the section covers
// in part, only the slices are read.
type object struct {
	b    *Backend
	meta *meta
	off  int64
	end  int64
	held time.Time
	// isLean limits what is kept between two calls to objects.LeanBytes.
	isLean bool
	// retired is set once a single-key object was replaced or deleted, and its value has moved
	// to a part. See holdScript.
	retired bool
	// unsliced is set once the checksums of the slices turned out to be missing or wrong.
	unsliced bool

	buf    *buffers.Buffer
	data   []byte // verified bytes in buf
	dataAt int64  // their offset in the object
}

func (b *Backend) object(m *meta, opts objects.GetOptions) *object {
	return &object{b: b, meta: m, end: m.info.Size, held: time.Now(), isLean: opts.IsLeanFor(m.info.Size)}
}

// start loads the first bytes of a range, and holds the version if more loads will follow.
// It reports whether the version is still there and matches its checksums.
func (o *object) start(ctx context.Context, r objects.Range) (bool, error) {
	off, n, err := r.Within(o.meta.info.Size)
	if err != nil || n == 0 {
		return o.meta.parts > 0, nil // nothing verifies that a value is not foreign
	}
	o.Section(off, n)
	if off/BlockSize != (o.end-1)/BlockSize || o.isLean && n > objects.LeanBytes-sliceSize {
		if visible, err := o.b.hold(ctx, o.meta, off); !visible || err != nil {
			return false, err
		}
		if o.meta.parts == 0 { // a foreign value must not fail after the first block
			if fresh, err := o.b.fresh(ctx, o.meta); !fresh || err != nil {
				return false, err
			}
		}
	}
	return o.load(ctx)
}

func (o *object) Info() objects.Info { return o.meta.info }

func (o *object) Checked() bool {
	return int64(len(o.data)) == o.meta.info.Size && o.meta.verifiesAll()
}

func (o *object) Section(off, n int64) { o.off, o.end = off, off+n }

// buffered reports whether the next byte is in data.
func (o *object) buffered() bool { return o.dataAt <= o.off && o.off < o.dataAt+int64(len(o.data)) }

func (o *object) Next(ctx context.Context) ([]byte, error) {
	if o.off >= o.end {
		return nil, io.EOF
	}
	if err := o.keepHeld(ctx); err != nil {
		return nil, err
	}
	if !o.buffered() {
		loaded, err := o.load(ctx)
		if err != nil {
			return nil, err
		}
		if !loaded {
			return nil, o.blockError(ctx)
		}
	}
	next := o.data[o.off-o.dataAt : min(o.end-o.dataAt, int64(len(o.data)))]
	if o.isLean {
		next = next[:min(len(next), objects.LeanBytes)]
	}
	o.off += int64(len(next))
	if len(o.buf.Bytes) > 2*len(next)+1<<20 || o.isLean && len(o.buf.Bytes) >= 2*objects.LeanBytes { // a slow reader of a short range must not hold a block
		small := o.b.bufs.Get(len(next))
		next = append(small.Bytes[:0], next...)
		o.b.bufs.Put(o.buf)
		o.buf, o.data = small, nil
	}
	return next, nil
}

// load reads the next bytes into data. It reports false if they fail verification.
func (o *object) load(ctx context.Context) (bool, error) {
	o.data = nil
	for tries := 0; tries < rereads; {
		from, to, sliced := o.span()
		got, err := o.fetch(ctx, from, to, sliced)
		if err != nil {
			return false, err
		}
		valid := int64(len(got.data)) == to-from
		switch {
		case o.meta.info.Foreign:
		case got.version != o.meta.version:
			valid, o.retired = false, true
		case sliced:
			valid = valid && got.slicesMatch(from)
		default:
			valid = valid && o.meta.verifyBlock(from/BlockSize, got.data)
		}
		switch {
		case valid:
			o.data, o.dataAt = got.data, from
			return true, nil
		case sliced:
			o.unsliced = true // the block's checksum decides
		default:
			tries++
		}
	}
	return false, nil
}

// span returns the bytes to fetch next: a block, or the slices of it that the section needs.
func (o *object) span() (from, to int64, sliced bool) {
	start := o.off / BlockSize * BlockSize
	end := min(start+BlockSize, o.meta.info.Size)
	if o.unsliced {
		return start, end, false
	}
	from = o.off / sliceSize * sliceSize
	to = min((o.end+sliceSize-1)/sliceSize*sliceSize, end)
	if o.isLean {
		to = min(to, from+objects.LeanBytes)
	}
	return from, to, to-from < end-start
}

// fetched is the result of fetch.
type fetched struct {
	data    []byte
	version string // of data
	slices  string // checksums of the block's slices, if they were requested and exist
}

func (f fetched) slicesMatch(from int64) bool {
	want := appendSliceSums(nil, f.data)
	at := int(from % BlockSize / sliceSize * sliceSum)
	return at+len(want) <= len(f.slices) && f.slices[at:at+len(want)] == string(want)
}

// fetch reads bytes of one block. Reading the version after them is enough, because
// versions never repeat.
func (o *object) fetch(ctx context.Context, from, to int64, sliced bool) (got fetched, err error) {
	if o.buf == nil || int64(len(o.buf.Bytes)) < to-from {
		o.b.bufs.Put(o.buf)
		o.buf = o.b.bufs.Get(int(to - from))
	}
	key, off := o.b.space.valueKey(o.meta.info.Key), from
	inPart := o.meta.parts > 0 || o.retired
	if inPart {
		key, off = partKey(o.meta.version, int(off/o.meta.part)), off%o.meta.part
	}
	fields := []string{"version"}
	if sliced {
		fields = append(fields, "slices:"+strconv.FormatInt(from/BlockSize, 10))
	}
	err = o.b.read(ctx, func(ctx context.Context, rdb *redis.Client) error {
		p := rdb.Pipeline()
		data := getRange(ctx, p, key, off, to-from, o.buf)
		hash := p.HMGet(ctx, o.b.space.metaKey(o.meta.info.Key), fields...)
		if _, err := p.Exec(ctx); err != nil {
			return err
		}
		got = fetched{data: data.Bytes()}
		got.version, _ = hash.Val()[0].(string)
		if sliced && got.version == o.meta.version {
			got.slices, _ = hash.Val()[1].(string)
		}
		return nil
	})
	if inPart {
		got.version = o.meta.version
	}
	return got, err
}

func (o *object) changed() error {
	return wire.Errorf(wire.CodeConflict, "object %q was replaced or deleted while it was read", o.meta.info.Key)
}

// blockError returns the reason why a block failed verification.
func (o *object) blockError(ctx context.Context) error {
	if o.meta.info.Foreign {
		return o.changed()
	}

	state, version, err := o.b.state(ctx, o.meta.info.Key)
	switch {
	case err != nil:
		return err
	case version != o.meta.version:
		return o.changed()
	case state == "absent" && o.meta.parts > 0:
		return evicted(o.meta.info.Key)
	case state == "absent", o.meta.parts == 0 && state != "whole" && !o.b.cfg.Exclusive:
		return o.changed()
	}
	return damaged(o.meta.info.Key)
}

func (o *object) Close() error {
	o.b.bufs.Put(o.buf)
	o.buf, o.data = nil, nil
	return nil
}
