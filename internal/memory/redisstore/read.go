package redisstore

import (
	"context"
	"io"

	"github.com/redis/go-redis/v9"
	"github.com/zeebo/xxh3"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/buffers"
)

// peekResult is the result of look.
type peekResult struct {
	meta  *meta // nil if the key has no metadata
	kind  string
	size  int64           // of the string
	first []byte          // its first bytes
	buf   *buffers.Buffer // holds first; the receiver returns it to the pool
}

// head is how much of a value of unknown size is read at least, in bytes.
const head = 128 << 10

// maxOpening bounds the first blocks above head that are fetched at once. Each takes a buffer
// before its caller knows the object's size and can reserve memory for it.
const maxOpening = 8

// stat reads a key's metadata and first block.
func (b *Backend) stat(ctx context.Context, key objects.Key) (f peekResult, err error) {
	err = b.read(ctx, func(ctx context.Context, rdb *redis.Client) (err error) {
		f, err = b.peekBlock(ctx, rdb, key)
		return err
	})
	return f, err
}

// peekBlock is one attempt of stat. Values that are read in turn often have similar sizes, so it first
// asks for as much as the previous one needed. It reads a longer value again.
func (b *Backend) peekBlock(ctx context.Context, rdb *redis.Client, key objects.Key) (peekResult, error) {
	n, admitted := int64(head), false
	defer func() {
		if admitted {
			<-b.opening
		}
	}()

	if guess := b.previousBuffer.Load(); guess > head {
		select {
		case b.opening <- struct{}{}:
			n, admitted = guess, true
		default: // the value may be short, and must then not wait for long ones
		}
	}

	for {
		buf := b.bufs.Get(int(n))
		f, err := b.peek(ctx, rdb, key, buf, n)
		if err != nil {
			b.bufs.Put(buf)
			return peekResult{}, err
		}

		needed := max(buffers.Size(min(f.size, BlockSize)), head)
		if needed < n {
			b.shrink(&f)
		}
		if needed <= n {
			b.previousBuffer.Store(needed)
			return f, nil
		}

		b.bufs.Put(buf)
		if !admitted {
			select {
			case b.opening <- struct{}{}:
				admitted = true
			case <-ctx.Done():
				return peekResult{}, ctx.Err()
			}
		}
		n = needed
	}
}

// shrink moves the first bytes to a buffer of their size, because their reader reserves memory only for that.
func (b *Backend) shrink(f *peekResult) {
	small := b.bufs.Get(len(f.first))
	f.first = append(small.Bytes[:0], f.first...)
	b.bufs.Put(f.buf)
	f.buf = small
}

// peekMeta is like peek, but reads no bytes.
func (b *Backend) peekMeta(ctx context.Context, key objects.Key) (f peekResult, err error) {
	err = b.read(ctx, func(ctx context.Context, rdb *redis.Client) (err error) {
		f, err = b.peek(ctx, rdb, key, nil, 0)
		return err
	})
	return f, err
}

// peek reads a key's metadata, and up to n bytes into buf. It uses a pipeline, because a
// full Redis refuses MULTI even for reads. It reads the version first and last to detect a
// concurrent write.
func (b *Backend) peek(ctx context.Context, rdb *redis.Client, key objects.Key, buf *buffers.Buffer, n int64) (peekResult, error) {
	value, metadata := b.space.valueKey(key), b.space.metaKey(key)
	p := rdb.Pipeline()
	hash := p.HMGet(ctx, metadata, metaFields...)
	kind := p.Type(ctx, value)
	size := p.StrLen(ctx, value)
	var first *redis.ZeroCopyStringCmd
	if n > 0 {
		first = getRange(ctx, p, value, 0, n, buf)
	}
	versionAfter := p.HGet(ctx, metadata, "version")
	if _, err := p.Exec(ctx); err != nil && err != redis.Nil {
		if kind.Err() == nil && kind.Val() != "string" && kind.Val() != "none" {
			return peekResult{}, notBytes(key)
		}
		if redis.HasErrorPrefix(hash.Err(), "WRONGTYPE") {
			return peekResult{}, damagedMeta(key)
		}
		return peekResult{}, err
	}
	if before, _ := hash.Val()[0].(string); before != versionAfter.Val() {
		return peekResult{}, errTorn
	}
	m, err := parseMeta(key, hash.Val())
	f := peekResult{meta: m, kind: kind.Val(), size: size.Val(), buf: buf}
	if n > 0 {
		f.first = first.Bytes()
	}
	return f, err
}

// getRange queues a command that reads n bytes of a value into buf.
func getRange(ctx context.Context, p redis.Pipeliner, key string, off, n int64, buf *buffers.Buffer) *redis.ZeroCopyStringCmd {
	cmd := redis.NewZeroCopyStringCmd(ctx, buf.Bytes, "getrange", key, off, off+n-1)
	p.Process(ctx, cmd) // only queues
	return cmd
}

// inParts reports whether the key holds an object that is stored in parts.
func (f *peekResult) inParts() bool { return f.kind == "none" && f.meta != nil && f.meta.parts > 0 }

// claimed reports whether the metadata describes a single value.
func (f *peekResult) claimed() bool { return f.kind != "none" && f.meta != nil && f.meta.parts == 0 }

// rereads limits the repeated reads after a checksum mismatch.
const rereads = 2

// Open reads the first bytes of the object or of its range.
func (b *Backend) Open(ctx context.Context, key objects.Key, opts objects.GetOptions) (objects.Object, error) {
	if err := checkKey(key); err != nil {
		return nil, err
	}
	if opts.Range != nil {
		return b.openRange(ctx, key, opts)
	}
	return b.openWhole(ctx, key, opts)
}

// GetBatch leaves all keys to Open.
func (b *Backend) GetBatch(context.Context, []objects.Key, int64) map[objects.Key]objects.Content {
	return nil
}

// openWhole reads the metadata and the first block together. It rereads a value that does not
// match its metadata; two equal reads rule out damage in transit.
func (b *Backend) openWhole(ctx context.Context, key objects.Key, opts objects.GetOptions) (objects.Object, error) {
	var last objects.Sum
	for try := 0; ; try++ {
		f, err := b.peekAndHold(ctx, key)
		if err != nil {
			return nil, err
		}
		valid := f.claimed() && f.meta.info.Size == f.size && f.meta.verifyBlock(0, f.first)
		if valid && f.size > BlockSize {
			valid, err = b.fresh(ctx, f.meta)
		}
		if valid {
			o := b.object(f.meta, opts)
			o.buf, o.data = f.buf, f.first
			return o, nil
		}
		sum := objects.SumOf(f.first)
		b.bufs.Put(f.buf)
		switch {
		case err != nil:
			return nil, err
		case f.inParts():
			if err := b.checkParts(ctx, f.meta); err != nil {
				return nil, err
			}
			return b.object(f.meta, opts), nil
		case f.kind == "none":
			return nil, notFound(key)
		case !f.claimed(), try > 0 && sum == last && !b.cfg.Exclusive:
			return b.foreignChecksum(ctx, key, f.size, opts)
		case try == rereads:
			return nil, damaged(key)
		}
		last = sum
	}
}

// openRange reads the metadata, and then only the slices at the start of the range. If
// they do not match, it leaves the key to openWhole.
func (b *Backend) openRange(ctx context.Context, key objects.Key, opts objects.GetOptions) (objects.Object, error) {
	f, err := b.peekMeta(ctx, key)
	if err != nil {
		return nil, err
	}
	if f.inParts() {
		if err := b.checkParts(ctx, f.meta); err != nil {
			return nil, err
		}
	}
	if f.inParts() || f.claimed() && f.meta.info.Size == f.size {
		o := b.object(f.meta, opts)
		opened, err := o.start(ctx, *opts.Range)
		if opened && err == nil {
			return o, nil
		}
		o.Close()
		if err != nil {
			return nil, err
		}
	}
	return b.openWhole(ctx, key, opts)
}

func damaged(key objects.Key) error {
	return wire.Errorf(wire.CodeCorrupt, "object %q is damaged: checksum mismatch", key)
}

// fresh reports whether a held version's value still matches the size and probe in its metadata. A version
// that was replaced since counts as fresh, because its value has been kept for its readers.
func (b *Backend) fresh(ctx context.Context, m *meta) (bool, error) {
	state, version, err := b.state(ctx, m.info.Key)
	return err == nil && (state == "whole" || version != m.version), err
}

// checkParts returns ErrNotFound if Redis has evicted a part of the visible version.
func (b *Backend) checkParts(ctx context.Context, m *meta) error {
	state, version, err := b.state(ctx, m.info.Key)
	if err == nil && state == "absent" && version == m.version {
		return evicted(m.info.Key)
	}
	return err
}

func evicted(key objects.Key) error {
	return wire.Errorf(wire.CodeNotFound, "there is no object %q: Redis has evicted a part of it", key)
}

// state runs statScript.
func (b *Backend) state(ctx context.Context, key objects.Key) (state, version string, err error) {
	err = b.read(ctx, func(ctx context.Context, rdb *redis.Client) error {
		answer, err := statScript.Run(ctx, rdb, b.space.keys(key)).StringSlice()
		if err == nil {
			state, version = answer[0], answer[1]
		}
		return err
	})
	return state, version, err
}

// Stat reads the metadata and compares its probe (see sharedScript) with the value. It fetches
// the bytes only for a foreign value, to compute the checksum, or if a put has come between the two reads.
func (b *Backend) Stat(ctx context.Context, key objects.Key) (objects.Info, error) {
	if err := checkKey(key); err != nil {
		return objects.Info{}, err
	}
	var m *meta
	var state, version string
	err := b.read(ctx, func(ctx context.Context, rdb *redis.Client) error {
		hash, err := rdb.HMGet(ctx, b.space.metaKey(key), metaFields...).Result()
		if err != nil {
			return err
		}
		if m, err = parseMeta(key, hash); err != nil {
			return err
		}
		state, version, err = b.state(ctx, key)
		return err
	})
	switch {
	case err != nil:
		return objects.Info{}, err
	case state == "other":
		return objects.Info{}, notBytes(key)
	case state == "absent":
		return objects.Info{}, notFound(key)
	case state != "foreign" && m != nil && m.version == version:
		return m.info, nil
	}
	obj, err := b.Open(ctx, key, objects.GetOptions{})
	if err != nil {
		return objects.Info{}, err
	}
	return obj.Info(), obj.Close()
}

// foreignChecksum computes the checksum of a value that another program wrote, block
// by block. Reading it later will end in ErrCorrupt if it changes meanwhile.
func (b *Backend) foreignChecksum(
	ctx context.Context, key objects.Key, size int64, opts objects.GetOptions,
) (objects.Object, error) {
	o := b.object(&meta{info: objects.Info{Key: key, Size: size, Foreign: true}}, opts)
	h := xxh3.New128()
	for {
		block, err := o.Next(ctx)
		if err == io.EOF {
			break
		}
		if err != nil {
			o.Close()
			return nil, err
		}
		h.Write(block)
	}
	o.meta.info.Sum = h.Sum128().Bytes()
	o.off = 0
	return o, nil
}
