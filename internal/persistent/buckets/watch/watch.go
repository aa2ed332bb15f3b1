// Package watch returns the objects that were put into a folder of a bucket after a cursor. See ../DESIGN.md.
package watch

import (
	"context"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// watchInterval is the pause between two looks at a folder without new objects.
const watchInterval = 200 * time.Millisecond

// Request asks for the objects that were put below a prefix.
type Request struct {
	Bucket wire.FrameDBID
	Prefix string
	// After is a cursor. Without one, the watch begins now, or with the objects that exist if Existing is set.
	After    string
	Existing bool
	// Allows reports whether the caller may see an object.
	Allows func(objects.Key) bool
	// Waiting ends the wait for an object, without an error.
	Waiting context.Context
}

// Next returns the next objects of a folder. Without a cursor it does not wait.
//
// Errors: ErrInvalidArgument (the cursor), and those of catalogs.
func Next(ctx context.Context, catalogs bodies.Catalogs, req Request) (page objects.WatchPage, err error) {
	at := cursor{prefix: req.Prefix}
	switch {
	case req.After != "":
		at, err = parseCursor(req.Prefix, req.After)
	case !req.Existing:
		err = catalogs(ctx, req.Bucket, func(c bodies.Catalog) (err error) {
			at.position, err = c.WatchFromNow(ctx, req.Prefix)
			return err
		})
	}

	// Each look is a call of its own, so that a waiting watch holds up no move of the bucket.
	for err == nil {
		var puts bodies.Puts
		err = catalogs(ctx, req.Bucket, func(c bodies.Catalog) (err error) {
			puts, err = c.PutsAfter(ctx, req.Prefix, at.position)
			return err
		})
		if err != nil {
			break
		}

		page.Entries, at = entriesOf(puts, at, req.Allows)
		if len(page.Entries) == 0 && puts.HasMore {
			continue
		}
		if len(page.Entries) > 0 || req.After == "" || !retry.Sleep(req.Waiting, watchInterval) {
			page.Cursor = at.String()
			return page, nil
		}
	}
	return objects.WatchPage{}, err
}

// entriesOf returns the puts that the caller may see, and the cursor after all puts.
func entriesOf(puts bodies.Puts, at cursor, allows func(objects.Key) bool) ([]objects.WatchEntry, cursor) {
	at.hasRestarted = at.hasRestarted || puts.IsRestart

	entries := []objects.WatchEntry{}
	for _, put := range puts.Puts {
		if allows(put.Key) {
			after := cursor{prefix: at.prefix, position: put.Position}
			entries = append(entries, objects.WatchEntry{Info: put.Info, Cursor: after.String(), Restarted: at.hasRestarted})
			at.hasRestarted = false
		}
	}

	at.position = puts.Next
	return entries, at
}
