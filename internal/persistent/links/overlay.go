package links

import (
	"context"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/listing"
	"github.com/framedb/framedb/internal/lib/prefetch"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// Overlay returns what adds the links of a bucket to its database. It looks the links up at each call.
func (s *Service) Overlay(bucket wire.FrameDBID) bodies.Overlay {
	return func(db objects.Backend, stored bodies.Catalog) (objects.Backend, bodies.Catalog) {
		c := catalog{Catalog: stored, service: s, bucket: bucket}
		return database{Backend: db, catalog: c}, c
	}
}

func errReadOnly(l *link, key objects.Key) error {
	return wire.Errorf(wire.CodeForbidden, "%q is in the link %q, which FrameDB only reads: use another folder, or change the file in %s",
		key, l, l.Origin)
}

// database sends the keys of links to their origins.
type database struct {
	objects.Backend
	catalog catalog
}

func (d database) Put(ctx context.Context, key objects.Key, src *objects.Source, opts objects.PutOptions) (objects.Info, error) {
	if l := d.catalog.linkOf(key); l != nil {
		return objects.Info{}, errReadOnly(l, key)
	}
	return d.Backend.Put(ctx, key, src, opts)
}

func (d database) Delete(ctx context.Context, key objects.Key, opts objects.DeleteOptions) error {
	if l := d.catalog.linkOf(key); l != nil {
		return errReadOnly(l, key)
	}
	return d.Backend.Delete(ctx, key, opts)
}

// DeleteBatch leaves the keys of links to Delete, which refuses them.
func (d database) DeleteBatch(ctx context.Context, keys []objects.Key) map[objects.Key]error {
	isLinked := func(key objects.Key) bool { return d.catalog.linkOf(key) != nil }
	return d.Backend.DeleteBatch(ctx, slices.DeleteFunc(slices.Clone(keys), isLinked))
}

func (d database) Stat(ctx context.Context, key objects.Key) (objects.Info, error) {
	if l := d.catalog.linkOf(key); l != nil {
		stat, err := l.find(ctx, key)
		return stat.Info, err
	}
	return d.Backend.Stat(ctx, key)
}

func (d database) Open(ctx context.Context, key objects.Key, opts objects.GetOptions) (objects.Object, error) {
	l := d.catalog.linkOf(key)
	if l == nil {
		return d.Backend.Open(ctx, key, opts)
	}

	info, err := l.find(ctx, key)
	if err != nil {
		return nil, err
	}
	return l.objectOf(info), nil
}

func (d database) List(ctx context.Context, opts objects.ListOptions) (objects.Page, error) {
	if !d.catalog.service.Has(d.catalog.bucket, opts.Prefix) {
		return d.Backend.List(ctx, opts)
	}
	return d.listWithRows(ctx, opts)
}

func (d database) ListSorted(ctx context.Context, opts objects.ListOptions) (objects.Page, error) {
	if !d.catalog.service.Has(d.catalog.bucket, opts.Prefix) {
		return d.Backend.ListSorted(ctx, opts)
	}
	return d.listWithRows(ctx, opts)
}

// listWithRows also reads the rows of the small objects, if opts asks for them.
func (d database) listWithRows(ctx context.Context, opts objects.ListOptions) (objects.Page, error) {
	page, err := bodies.Walk(ctx, opts, d.catalog)
	if err != nil {
		return page, err
	}

	// After an error, the caller gets each object by itself.
	_ = prefetch.Fill(opts.Prefetch, page.Objects, func(small []objects.Info, found func(objects.Key, []byte)) error {
		keys := make([]objects.Key, len(small))
		for i, info := range small {
			keys[i] = info.Key
		}

		rows, err := d.catalog.ReadRows(ctx, keys)
		for key, data := range rows {
			found(key, data)
		}
		return err
	})
	return page, nil
}

// catalog adds linked files to what jobs list. Its checks see only the stored objects.
type catalog struct {
	bodies.Catalog
	service *Service
	bucket  wire.FrameDBID
}

func (c catalog) linkOf(key objects.Key) *link { return c.service.linkOf(c.bucket, key) }

func (c catalog) Find(ctx context.Context, key objects.Key) (bodies.Entry, error) {
	l := c.linkOf(key)
	if l == nil {
		return c.Catalog.Find(ctx, key)
	}

	stat, err := l.find(ctx, key)
	entry := l.entryOf(stat.Info)
	entry.Changed = stat.Changed
	return entry, err
}

func (c catalog) Swap(ctx context.Context, key objects.Key, r io.Reader, opts bodies.SwapOptions) (objects.Info, error) {
	if l := c.linkOf(key); l != nil {
		return objects.Info{}, errReadOnly(l, key)
	}
	return c.Catalog.Swap(ctx, key, r, opts)
}

func (c catalog) SwapAll(ctx context.Context, swaps []bodies.SmallSwap) error {
	for _, swap := range swaps {
		if l := c.linkOf(swap.Key); l != nil {
			return errReadOnly(l, swap.Key)
		}
	}
	return c.Catalog.SwapAll(ctx, swaps)
}

func (c catalog) List(ctx context.Context, prefix, from string, limit int) ([]bodies.Entry, error) {
	return c.Skim(ctx, prefix, "", from, limit)
}

// Skim takes the keys from the database and from the links in turn. A link hides any stored object in its folder.
func (c catalog) Skim(ctx context.Context, prefix, delimiter, from string, limit int) (entries []bodies.Entry, err error) {
	from = max(from, prefix)

	for _, l := range c.service.linksOf(c.bucket, prefix) {
		if from < l.Folder {
			stored, err := c.Catalog.Skim(ctx, prefix, delimiter, from, limit-len(entries))
			if err != nil {
				return nil, err
			}
			entries = append(entries, slices.DeleteFunc(stored, func(e bodies.Entry) bool { return string(e.Key) >= l.Folder })...)
		}

		end := listing.Beyond(l.Folder)
		if from < end && len(entries) < limit {
			rows, err := c.Links().SkimFiles(ctx, l.id(), prefix, delimiter, max(from, l.Folder), limit-len(entries))
			if err != nil {
				return nil, err
			}
			for _, row := range rows {
				entries = append(entries, l.entryOfRow(row))
			}
		}

		if len(entries) == limit || strings.HasPrefix(prefix, l.Folder) {
			return entries, nil
		}
		from = max(from, end)
	}

	stored, err := c.Catalog.Skim(ctx, prefix, delimiter, from, limit-len(entries))
	if entries == nil {
		return stored, err
	}
	return append(entries, stored...), err
}

// FindAll finds linked files as a listing shows them.
func (c catalog) FindAll(ctx context.Context, keys []objects.Key) (map[objects.Key]bodies.Entry, error) {
	found := map[objects.Key]bodies.Entry{}

	for _, l := range c.service.linksOf(c.bucket, "") {
		var linked, others []objects.Key
		for _, key := range keys {
			if strings.HasPrefix(string(key), l.Folder) {
				linked = append(linked, key)
			} else {
				others = append(others, key)
			}
		}
		keys = others

		rows, err := c.Links().FindFiles(ctx, l.id(), linked)
		if err != nil {
			return nil, err
		}
		for _, row := range rows {
			found[row.Key] = l.entryOfRow(row)
		}
	}

	stored, err := c.Catalog.FindAll(ctx, keys)
	maps.Copy(found, stored)
	return found, err
}
