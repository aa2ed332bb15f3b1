package redisstore

import (
	"context"
	"slices"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/lib/listing"
)

// ListSorted reads the index, and removes the entries that it finds to be obsolete.
func (b *Backend) ListSorted(ctx context.Context, opts objects.ListOptions) (objects.Page, error) {
	page, err := listing.Walk(ctx, opts, func(ctx context.Context, after string, limit int) (page objects.Page, err error) {
		err = b.read(ctx, func(ctx context.Context, rdb *redis.Client) (err error) {
			page, err = b.indexPage(ctx, rdb, opts.Prefix, after, limit)
			return err
		})
		return page, err
	})

	b.prefetch(ctx, opts.Prefetch, page.Objects)
	return page, err
}

// indexPage implements listing.Fetch.
func (b *Backend) indexPage(ctx context.Context, rdb *redis.Client, prefix, after string, limit int) (page objects.Page, err error) {
	from := "[" + prefix
	if after >= prefix {
		from = "(" + after
	}
	// No UTF-8 text contains the byte 0xff.
	names, err := rdb.ZRangeArgs(ctx, redis.ZRangeArgs{Key: b.space.index, ByLex: true, Start: from, Stop: "(" + prefix + "\xff", Count: int64(limit)}).Result()
	if err != nil {
		return page, err
	}
	if len(names) == limit {
		page.Next = names[limit-1]
	}
	keys := make([]objects.Key, len(names))
	for i, name := range names {
		keys[i] = objects.Key(name)
	}
	all, err := b.describe(ctx, rdb, keys)
	if err != nil {
		return page, err
	}
	var gone []objects.Key
	for i, d := range all {
		if !d.exists {
			gone = append(gone, keys[i])
		} else if keys[i].Validate() == nil {
			page.Objects = append(page.Objects, d.info)
		}
	}
	if _, err := b.tidy(ctx, rdb, gone); err != nil {
		b.cfg.Logger.Debug("obsolete entries stay in the index", "error", err)
	}
	return page, nil
}

// tidyBatch limits the keys per call of tidyScript, which blocks Redis while it runs.
const tidyBatch = 50

// tidy runs tidyScript on keys, and returns how many of them had stale metadata.
func (b *Backend) tidy(ctx context.Context, rdb *redis.Client, keys []objects.Key) (stale int, err error) {
	for batch := range slices.Chunk(keys, tidyBatch) {
		names, args := []string{b.space.index}, []any{b.cfg.ReadGrace.Milliseconds()}
		for _, key := range batch {
			names, args = append(names, b.space.valueKey(key), b.space.metaKey(key)), append(args, string(key))
		}
		n, err := tidyScript.Run(ctx, rdb, names, args...).Int()
		if stale += n; err != nil {
			return stale, err
		}
	}
	return stale, nil
}

// sweepCount is the number of keys per step of a sweep.
const sweepCount = 1000

// Sweep scans the database once. It removes metadata whose value another program overwrote
// or deleted, and brings the index up to date. It ignores the ages, and a quick sweep does
// nothing: objects, uploads and replaced parts expire in Redis as set in Config.
func (b *Backend) Sweep(ctx context.Context, ages objects.SweepAges) (objects.Swept, error) {
	var s objects.Swept
	if ages.Quick {
		return s, nil
	}
	if err := b.sweepKeys(ctx, &s); err != nil {
		return s, err
	}
	if err := b.sweepIndex(ctx); err != nil {
		return s, err
	}
	return s, b.hidden().sweepIndex(ctx)
}

// sweepKeys tidies every key that has metadata or may be a foreign object.
func (b *Backend) sweepKeys(ctx context.Context, s *objects.Swept) error {
	for at := start; ; {
		var next position
		err := b.read(ctx, func(ctx context.Context, rdb *redis.Client) (err error) {
			var names []string
			if names, next, err = scanOnce(ctx, rdb, at, "", sweepCount, ""); err != nil {
				return err
			}
			keys, err := b.sweptKeys(ctx, rdb, names)
			if err != nil {
				return err
			}
			stale, err := b.tidy(ctx, rdb, keys)
			s.Stale += stale
			return err
		})
		switch {
		case err != nil:
			return err
		case at != start && next.server != at.server:
			at = start
		case next.cursor == 0:
			return nil
		default:
			at = next
		}
	}
}

// sweptKeys returns the keys among scanned names that need tidying: those of metadata, and
// those of values that are neither frames nor in the index.
func (b *Backend) sweptKeys(ctx context.Context, rdb *redis.Client, names []string) ([]objects.Key, error) {
	var keys []objects.Key
	var values []any
	for _, name := range names {
		if key, isMeta := strings.CutPrefix(name, b.space.meta); isMeta {
			keys = append(keys, objects.Key(key))
		} else if key := objects.Key(name); checkKey(key) == nil && !key.NamesFrame() && key.Validate() == nil {
			values = append(values, name)
		}
	}
	if len(values) == 0 {
		return keys, nil
	}
	scores, err := rdb.Do(ctx, append([]any{"zmscore", b.space.index}, values...)...).Slice()
	for i, score := range scores {
		if score == nil {
			keys = append(keys, objects.Key(values[i].(string)))
		}
	}
	return keys, err
}

// sweepIndex removes the entries of objects that expired or that another program deleted.
func (b *Backend) sweepIndex(ctx context.Context) error {
	for after := ""; ; {
		var page objects.Page
		err := b.read(ctx, func(ctx context.Context, rdb *redis.Client) (err error) {
			page, err = b.indexPage(ctx, rdb, "", after, sweepCount)
			return err
		})
		if after = page.Next; err != nil || after == "" {
			return err
		}
	}
}
