package jobs

import (
	"context"
	"io"
	"iter"
	"slices"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/listing"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

const (
	// pageSize is how many objects one statement lists.
	pageSize = objects.MaxPage
	// answerTimeout is how long a bucket may take for a page. The database's driver alone would wait
	// minutes for a frozen server, and nothing would say why the job stands still.
	answerTimeout = 15 * time.Second
)

// bucket is one bucket as a job uses it.
type bucket struct {
	service *Service
	id      wire.FrameDBID
}

func (s *Service) bucket(id wire.FrameDBID) bucket { return bucket{service: s, id: id} }

func (b bucket) store() *objects.Store { return b.service.cfg.Store(b.id) }

// ask calls f with the bucket's catalog.
func ask[T any](ctx context.Context, b bucket, f func(bodies.Catalog) (T, error)) (result T, err error) {
	err = b.service.cfg.Catalogs(ctx, b.id, func(catalog bodies.Catalog) error {
		result, err = f(catalog)
		return err
	})
	return result, err
}

// read is like ask, for something that is quick.
func read[T any](ctx context.Context, b bucket, f func(context.Context, bodies.Catalog) (T, error)) (T, error) {
	limited, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()

	result, err := ask(limited, b, func(c bodies.Catalog) (T, error) { return f(limited, c) })
	if err != nil && limited.Err() != nil && ctx.Err() == nil {
		err = errSilent(b.id)
	}
	return result, err
}

func errSilent(id wire.FrameDBID) error {
	return wire.Errorf(wire.CodeUnavailable, "the database of bucket %s does not answer: framedb status shows why", id)
}

func (b bucket) list(ctx context.Context, prefix, from string, limit int) ([]bodies.Entry, error) {
	return read(ctx, b, func(ctx context.Context, c bodies.Catalog) ([]bodies.Entry, error) {
		return c.List(ctx, prefix, from, limit)
	})
}

func (b bucket) findAll(ctx context.Context, keys []objects.Key) (map[objects.Key]bodies.Entry, error) {
	return read(ctx, b, func(ctx context.Context, c bodies.Catalog) (map[objects.Key]bodies.Entry, error) {
		return c.FindAll(ctx, keys)
	})
}

func (b bucket) swap(ctx context.Context, key objects.Key, r io.Reader, opts bodies.SwapOptions) error {
	_, err := ask(ctx, b, func(c bodies.Catalog) (objects.Info, error) { return c.Swap(ctx, key, r, opts) })
	return err
}

func (b bucket) swapAll(ctx context.Context, swaps []bodies.SmallSwap) error {
	return b.service.cfg.Catalogs(ctx, b.id, func(c bodies.Catalog) error { return c.SwapAll(ctx, swaps) })
}

// readSmall returns the bytes of those small objects that still have the given checksums.
func (b bucket) readSmall(ctx context.Context, sums map[objects.Key]objects.Sum) (map[objects.Key][]byte, error) {
	keys := make([]objects.Key, 0, len(sums))
	for key := range sums {
		keys = append(keys, key)
	}

	verified := make(map[objects.Key][]byte, len(keys))
	for keys := range slices.Chunk(keys, pageSize) {
		rows, err := read(ctx, b, func(ctx context.Context, c bodies.Catalog) (map[objects.Key][]byte, error) {
			return c.ReadRows(ctx, keys)
		})
		if err != nil {
			return nil, err
		}

		for key, data := range rows {
			if objects.SumOf(data) == sums[key] {
				verified[key] = data
			}
		}
	}
	return verified, nil
}

// isEmpty reports whether no object has the prefix.
func (b bucket) isEmpty(ctx context.Context, prefix string) (bool, error) {
	first, err := b.list(ctx, prefix, "", 1)
	return len(first) == 0, err
}

// cursor moves forward through the objects that have a prefix. It holds one page.
type cursor struct {
	bucket bucket
	prefix string
	page   []bodies.Entry
	isLast bool // no page follows
}

// seek returns the first object whose key is not below key, or nil. Keys must not decrease.
func (c *cursor) seek(ctx context.Context, key string) (*bodies.Entry, error) {
	for len(c.page) > 0 && string(c.page[0].Key) < key {
		c.page = c.page[1:]
	}

	if len(c.page) == 0 && !c.isLast {
		page, err := c.bucket.list(ctx, c.prefix, key, pageSize)
		if err != nil {
			return nil, err
		}
		c.page, c.isLast = page, len(page) < pageSize
	}

	if len(c.page) == 0 {
		return nil, nil
	}
	return &c.page[0], nil
}

// find is like seek, for exactly this key.
func (c *cursor) find(ctx context.Context, key string) (*bodies.Entry, error) {
	entry, err := c.seek(ctx, key)
	if entry == nil || string(entry.Key) != key {
		return nil, err
	}
	return entry, nil
}

// after returns the lowest text above a key.
func after(key objects.Key) string { return string(key) + "\x00" }

// entries is a sequence of objects in the order of their keys. An error ends it.
type entries = iter.Seq2[*bodies.Entry, error]

// objects yields the objects that have a prefix, beginning at from. It seeks past each folder that
// skip returns for a key. skip may be nil.
func (b bucket) objects(ctx context.Context, prefix, from string, skip func(key string) (folder string)) entries {
	return func(yield func(*bodies.Entry, error) bool) {
		c := cursor{bucket: b, prefix: prefix}

		for next := from; ; {
			entry, err := c.seek(ctx, next)
			if err != nil {
				yield(nil, err)
				return
			}
			if entry == nil {
				return
			}

			if skip != nil {
				if folder := skip(string(entry.Key)); folder != "" {
					next = listing.Beyond(folder)
					continue
				}
			}
			if !yield(entry, nil) {
				return
			}
			next = after(entry.Key)
		}
	}
}
