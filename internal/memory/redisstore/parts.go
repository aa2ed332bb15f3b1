package redisstore

import (
	"bytes"
	"context"

	"github.com/redis/go-redis/v9"
)

// witness is the last byte of a part that is not zero, or else its first byte. Redis fills gaps with
// zeros, and a failover loses only the latest writes. So a part that has its witness has lost nothing.
type witness struct {
	offset int64
	value  byte
}

// store writes a block to the last part or starts a new part. A repeated attempt changes nothing.
func (u *upload) store(ctx context.Context, block []byte) error {
	if len(block) == 0 {
		return nil
	}
	off := u.stored % u.b.cfg.PartSize
	if off == 0 {
		u.parts = append(u.parts, partKey(u.version, len(u.parts)))
		u.witness = witness{}
	}
	last := u.parts[len(u.parts)-1]

	var found *redis.StringCmd
	err := u.b.read(ctx, func(ctx context.Context, rdb *redis.Client) error {
		return transaction(ctx, rdb, func(p redis.Pipeliner) {
			if off == 0 {
				u.allocate(ctx, p, last)
			}
			found = p.GetRange(ctx, last, u.witness.offset, u.witness.offset)
			p.Do(ctx, "SETRANGE", last, off, block)
			for _, part := range u.parts {
				p.PExpire(ctx, part, u.b.cfg.UploadTTL)
			}
		})
	})
	if err != nil {
		return err
	}
	if off > 0 && found.Val() != string([]byte{u.witness.value}) {
		return u.expiredError()
	}

	if i := len(bytes.TrimRight(block, "\x00")) - 1; i >= 0 {
		u.witness = witness{offset: off + int64(i), value: block[i]}
	}
	u.stored += int64(len(block))
	return nil
}

// allocate gives a new part its memory at once, if its size is known. Redis would otherwise copy a
// growing part many times. The last byte is left out, so the commit can tell a complete part by its length.
func (u *upload) allocate(ctx context.Context, p redis.Pipeliner, part string) {
	length := min(u.src.Announced()-u.stored, u.b.cfg.PartSize) - 1
	if length > BlockSize {
		p.Eval(ctx, allocateScript, []string{part}, length, 8*(length-1))
	}
}

// allocateScript extends a value, if Redis then stays below half of its limit. Bytes that may never arrive
// must not evict keys or block other writers. Adding zero does no harm if a lost attempt arrives late.
// ARGV: the length, and the offset of the last byte in bits.
const allocateScript = `
local info = redis.call('INFO', 'memory')
local used, limit = tonumber(info:match('used_memory:(%d+)')), tonumber(info:match('\nmaxmemory:(%d+)'))
if limit == 0 or used + ARGV[1] < limit / 2 then
  redis.call('BITFIELD', KEYS[1], 'INCRBY', 'u8', ARGV[2], 0)
end
return 0
`
