package frames

import (
	"context"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/buffers"
	"github.com/framedb/framedb/internal/memory/redismaster"
	"github.com/framedb/framedb/internal/memory/resp"
)

const (
	// keyBatch bounds the keys of one MGET, because Redis serves no other client while it
	// builds the reply. See also batchBytes.
	keyBatch = 64
	// longValue is the length above which a value gets its own read timeout.
	longValue = 1 << 20
)

// Frame is one value read by Get. Data is valid until its batch is released.
type Frame struct {
	Key  string
	Data []byte
	// Missing reports that the key does not exist or is not a string. Data is then nil.
	Missing bool
}

// Batch holds the result of Get, in key order.
type Batch struct {
	Frames []Frame
	held   []*buffers.Buffer
	pool   *buffers.Pool
}

// Release returns the buffers to the pool and invalidates all Data. It is safe to call
// twice. A batch that is never released is garbage collected.
func (b *Batch) Release() {
	held := b.held
	b.held = nil
	for i, buf := range held {
		if buf != nil {
			b.Frames[i].Data = nil
			b.pool.Put(buf)
		}
	}
}

// Take moves each frame i of other to position at[i] of b, skipping missing frames. It
// then releases other.
func (b *Batch) Take(other *Batch, at []int) {
	for i, to := range at {
		if !other.Frames[i].Missing {
			b.Frames[to], b.held[to] = other.Frames[i], other.held[i]
			other.held[i] = nil
		}
	}
	other.Release()
}

// Get reads keys from the master. It reads up to 64 keys or 1 MiB at a time, so a larger
// batch is not an atomic snapshot.
//
// Errors: ErrTooLarge (a value exceeds wire.MaxFrame; Field is its key).
func (c *Cluster) Get(ctx context.Context, keys ...string) (*Batch, error) {
	b := &Batch{Frames: make([]Frame, len(keys)), held: make([]*buffers.Buffer, len(keys)), pool: &c.cached().buffers}
	read := 0 // a retry resumes here
	for read < len(keys) {
		from := read
		err := c.client().Do(ctx, true, func(cn *redismaster.Conn) error {
			splitReads, err := c.splitReads(ctx, cn, keys[read:])
			if err != nil {
				return err
			}
			for _, n := range splitReads {
				if read, err = b.fill(ctx, cn, keys[:read+n], read); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			b.Release()
			return nil, err
		}
		if len(keys) > 1 {
			c.cached().lengths.update(keys[from:read], b.Frames[from:read])
		}
	}
	return b, nil
}

// fill reads up to keyBatch keys, starting at keys[from]. It returns the index of the
// first unread key.
func (b *Batch) fill(ctx context.Context, cn *redismaster.Conn, keys []string, from int) (int, error) {
	until := min(from+keyBatch, len(keys))
	cn.Begin(1 + until - from)
	cn.Arg("MGET")
	for _, key := range keys[from:until] {
		cn.Arg(key)
	}
	end := cn.Within(ctx, redismaster.StallTimeout)
	defer func() {
		if !end() {
			cn.Broken = true
		}
	}()
	if err := cn.Flush(); err != nil {
		return from, err
	}
	n, err := cn.Array()
	if err != nil {
		return from, err
	}
	if n != until-from {
		return from, resp.ErrProtocol
	}
	for i := from; i < until; i++ {
		size, err := cn.Bulk()
		if err != nil {
			return i, err
		}
		if size > longValue {
			if !end() {
				return i, ctx.Err()
			}
			end = cn.Within(ctx, redismaster.StallTimeout)
		}
		if err := b.read(cn, i, keys[i], size); err != nil {
			return i, err
		}
	}
	return until, nil
}

// read reads a value of size bytes into frame i. A size of -1 means a missing key.
func (b *Batch) read(cn *redismaster.Conn, i int, key string, size int) error {
	f := &b.Frames[i]
	*f = Frame{Key: key, Missing: size < 0}
	if size < 0 {
		return nil
	}
	if size > wire.MaxFrame {
		cn.Broken = true
		return redismaster.Final(wire.InField(key, wire.Errorf(wire.CodeTooLarge, "value of %d bytes exceeds the frame limit of %d", size, wire.MaxFrame)))
	}
	buf := b.pool.Get(size)
	if err := cn.Read(buf.Bytes[:size]); err != nil {
		b.pool.Put(buf)
		return err
	}
	b.held[i], f.Data = buf, buf.Bytes[:size:size]
	return nil
}
