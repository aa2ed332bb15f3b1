package redisstore

import (
	"context"
	"errors"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/objects"
)

// holdScript marks a version as being read. A put or delete then keeps its bytes as
// expiring parts, and each call extends their expiry. It returns whether the version is
// the visible one.
//
// The script must run even when Redis is full, because objects can still be deleted then.
//
// KEYS: the metadata, the reading marker, the parts. ARGV: the version, the time to keep
// it in ms.
var holdScript = redis.NewScript(`#!lua flags=allow-oom
local visible = redis.call('HGET', KEYS[1], 'version') == ARGV[1]
if visible then redis.call('SET', KEYS[2], '1', 'PX', ARGV[2]) end
for i = 3, #KEYS do redis.call('PEXPIRE', KEYS[i], ARGV[2], 'GT') end -- not those that stay
return visible and 1 or 0
`)

// hold keeps a version's bytes from off onward for ReadGrace, even if the object is
// replaced or deleted. It reports whether the version is the visible one.
func (b *Backend) hold(ctx context.Context, m *meta, off int64) (visible bool, err error) {
	keys := []string{b.space.metaKey(m.info.Key), readingPrefix + m.version}
	for i := int(off / m.part); i < max(1, m.parts); i++ {
		keys = append(keys, partKey(m.version, i))
	}
	err = b.read(ctx, func(ctx context.Context, rdb *redis.Client) (err error) {
		visible, err = holdScript.Run(ctx, rdb, keys, m.version, b.cfg.ReadGrace.Milliseconds()).Bool()
		var refusal redis.Error
		// A former master also refuses the script. That error is retried, because the new master
		// accepts writes.
		if errors.As(err, &refusal) && !redis.IsReadOnlyError(err) {
			// Redis refuses writes, for example because its disk is full, so the object cannot be
			// replaced either.
			b.cfg.Logger.Debug("reading an object without protection against replacement", "key", m.info.Key, "error", err)
			visible, err = true, nil
		}
		return err
	})
	return visible, err
}

// peekAndHold is like peek, but also holds an object that has more than one block.
func (b *Backend) peekAndHold(ctx context.Context, key objects.Key) (peekResult, error) {
	for range maxTries {
		f, err := b.stat(ctx, key)
		if err != nil || f.meta == nil || f.meta.info.Size <= BlockSize {
			return f, err
		}
		visible, err := b.hold(ctx, f.meta, 0)
		if visible && err == nil {
			return f, nil
		}
		b.bufs.Put(f.buf)
		if err != nil {
			return peekResult{}, err
		}
	}
	return peekResult{}, errTorn
}

// keepHeld renews the hold on the unread bytes well before it expires.
func (o *object) keepHeld(ctx context.Context) error {
	if o.meta.info.Foreign || o.meta.info.Size <= BlockSize || time.Since(o.held) < o.b.cfg.ReadGrace/4 {
		return nil
	}
	o.held = time.Now()
	_, err := o.b.hold(ctx, o.meta, o.off)
	return err
}
