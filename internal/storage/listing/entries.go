package listing

import (
	"context"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/storage/bodies"
)

// WalkBucket is like WalkSkimming, for the objects of a bucket's catalog.
func WalkBucket(ctx context.Context, opts objects.ListOptions, catalog bodies.Batches) (objects.Page, error) {
	fetch := func(ctx context.Context, after string, limit int) (objects.Page, error) {
		entries, err := catalog.List(ctx, opts.Prefix, successor(after), limit)
		return pageOf(entries, limit), err
	}
	skim := func(ctx context.Context, after string, limit int) (objects.Page, error) {
		entries, err := catalog.Skim(ctx, opts.Prefix, opts.Delimiter, successor(after), limit)
		return pageOf(entries, limit), err
	}
	return WalkSkimming(ctx, opts, fetch, skim)
}

// successor returns the lowest text above key.
func successor(key string) string { return key + "\x00" }

func pageOf(entries []bodies.Entry, limit int) (page objects.Page) {
	for _, entry := range entries {
		page.Objects = append(page.Objects, entry.Info)
	}
	if len(entries) == limit {
		page.Next = string(entries[limit-1].Key)
	}
	return page
}
