package bodies

import (
	"context"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/lib/listing"
)

// Walk is like listing.WalkSkimming, for the objects of a bucket's catalog.
func Walk(ctx context.Context, opts objects.ListOptions, catalog Batches) (objects.Page, error) {
	fetch := func(ctx context.Context, after string, limit int) (objects.Page, error) {
		entries, err := catalog.List(ctx, opts.Prefix, successor(after), limit)
		return pageOf(entries, limit), err
	}
	skim := func(ctx context.Context, after string, limit int) (objects.Page, error) {
		entries, err := catalog.Skim(ctx, opts.Prefix, opts.Delimiter, successor(after), limit)
		return pageOf(entries, limit), err
	}
	return listing.WalkSkimming(ctx, opts, fetch, skim)
}

// successor returns the lowest text above key.
func successor(key string) string { return key + "\x00" }

func pageOf(entries []Entry, limit int) (page objects.Page) {
	for _, entry := range entries {
		page.Objects = append(page.Objects, entry.Info)
	}
	if len(entries) == limit {
		page.Next = string(entries[limit-1].Key)
	}
	return page
}
