package sqlstore

import (
	"context"
	"io"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// unexpired subtracts, so that the server cannot prefer the index by_expiry to the order of the keys.
func (b *Backend) unexpired() string { return "(expires = 0 OR expires - " + b.dialect.now + " > 0)" }

func (c catalog) List(ctx context.Context, prefix, from string, limit int) ([]bodies.Entry, error) {
	condition, args := where[[]byte]("k", span{">=", max(prefix, from), upperBound(prefix)})
	return c.selectEntries(ctx, condition+" AND "+c.b.unexpired()+" ORDER BY k LIMIT ?", append(args, limit))
}

func (c catalog) Skim(ctx context.Context, prefix, delimiter, from string, limit int) ([]bodies.Entry, error) {
	if delimiter == "" {
		return c.List(ctx, prefix, from, limit)
	}

	keys, outside, err := c.b.skimAll(ctx, skim{
		table: visibleTables.metadata, column: "k", filter: c.b.unexpired(),
		prefix: prefix, delimiter: delimiter, after: justBelow(max(prefix, from)), limit: limit,
	})
	if err != nil {
		return nil, err
	}

	found, err := c.FindAll(ctx, outside)
	if err != nil {
		return nil, err
	}
	if len(found) < len(outside) { // one was deleted meanwhile, and a short result would end the listing
		return c.List(ctx, prefix, from, limit)
	}

	entries := make([]bodies.Entry, len(keys))
	for i, key := range keys {
		entries[i] = found[objects.Key(key)]
		entries[i].Key = objects.Key(key)
	}
	return entries, nil
}

func (c catalog) FindAll(ctx context.Context, keys []objects.Key) (map[objects.Key]bodies.Entry, error) {
	if len(keys) == 0 {
		return nil, nil
	}

	found := make(map[objects.Key]bodies.Entry, len(keys))
	for some := range keyLists(keys) {
		args := keyArguments[[]byte](some)
		entries, err := c.selectEntries(ctx, "k "+inList(args)+" AND "+c.b.unexpired(), args)
		if err != nil {
			return found, err
		}

		for _, entry := range entries {
			found[entry.Key] = entry
		}
	}
	return found, nil
}

func keyArguments[T string | []byte](keys []objects.Key) []any {
	args := make([]any, len(keys))
	for i, key := range keys {
		args[i] = T(key)
	}
	return args
}

func (b *Backend) metasWhere(ctx context.Context, condition string, args []any) (metas []listed, err error) {
	err = b.withRetries(ctx, "list", func(ctx context.Context) (err error) {
		metas, _, err = b.selectMeta(ctx, b.db, condition, args)
		return err
	})
	return metas, err
}

func (c catalog) selectEntries(ctx context.Context, condition string, args []any) ([]bodies.Entry, error) {
	metas, err := c.b.metasWhere(ctx, condition, args)

	entries := make([]bodies.Entry, len(metas))
	for i, m := range metas {
		entries[i] = bodies.Entry{Info: m.info(objects.Key(m.key)), Name: bodies.Name(m.version), HasBody: m.hasBody()}
	}
	return entries, err
}

func (c catalog) ReadRows(ctx context.Context, keys []objects.Key) (map[objects.Key][]byte, error) {
	return c.ReadRowsInto(ctx, keys, nil)
}

func (c catalog) ReadRowsInto(ctx context.Context, keys []objects.Key, room []byte) (map[objects.Key][]byte, error) {
	table := c.b.rowTable()
	table.room = room

	found, _, err := c.b.readValues(ctx, table, keys)
	return found, err
}

func (c catalog) Swap(ctx context.Context, key objects.Key, r io.Reader, opts bodies.SwapOptions) (objects.Info, error) {
	put := opts.PutOptions
	put.IfAbsent = opts.Old == bodies.Name{}
	put.IfPresent = !put.IfAbsent

	return objects.New(swapper{c.b, opts}).Put(ctx, key, r, put)
}

// swapper is a backend whose puts have the further options of a swap.
type swapper struct {
	*Backend
	opts bodies.SwapOptions
}

func (s swapper) Put(ctx context.Context, key objects.Key, src *objects.Source, opts objects.PutOptions) (objects.Info, error) {
	u := &upload{b: s.Backend, key: key, src: src, opts: opts, version: newVersion(), swap: swapOf(s.opts)}
	defer func() { s.bufs.Put(u.pooled) }()

	return u.putInBucket(ctx)
}

// swap is what a put asks beyond objects.PutOptions. The zero value asks nothing.
type swap struct {
	old version // that the key must have
}

func swapOf(opts bodies.SwapOptions) swap { return swap{old: version(opts.Old)} }

// check returns ErrPrecondition unless the key has the version that the swap is to replace.
func (s swap) check(current version) error {
	if s.old != (version{}) && s.old != current {
		return wire.Errorf(wire.CodePrecondition, "the object under this key has another version")
	}
	return nil
}
