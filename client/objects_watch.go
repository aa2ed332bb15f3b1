package client

import (
	"context"
	"errors"
	"iter"
	"net/http"
	"strconv"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// objectWait is how long one request of a watch waits for objects.
const objectWait = 20 * time.Second

// WatchOptions configures [Client.WatchObjects].
type WatchOptions struct {
	// After is the cursor of the last entry that the program has handled.
	After string
	// Existing makes a watch without After begin with the objects that exist.
	Existing bool
}

// WatchObjects reports each object that is put below a prefix of a bucket and still exists, at least once.
// Without options, the watch has begun when the call returns. It reports neither deletes nor linked files.
//
// The iteration outlasts each outage. It ends by yielding the context's error or a permanent error.
//
// Errors: ErrNotFound, ErrConflict (the instance is not a bucket), ErrInvalidArgument (a set, or a bad cursor).
func (c *Client) WatchObjects(ctx context.Context, bucket wire.FrameDBID, prefix string, opts WatchOptions) (iter.Seq2[objects.WatchEntry, error], error) {
	r := newRequest(http.MethodGet, bucketsPath).at(bucket).sub("watch").with("prefix", prefix)
	first, err := doJSON[objects.WatchPage](ctx, c, r.with("after", opts.After).with("existing", strconv.FormatBool(opts.Existing)).waiting(0))
	if err != nil {
		return nil, err
	}

	return func(yield func(objects.WatchEntry, error) bool) {
		for page := first; ; {
			for _, entry := range page.Entries {
				if !yield(entry, nil) {
					return
				}
			}

			var err error
			if page, err = c.awaitObjects(ctx, r.with("after", page.Cursor).waiting(objectWait)); err != nil {
				yield(objects.WatchEntry{}, err)
				return
			}
		}
	}, nil
}

func (c *Client) awaitObjects(ctx context.Context, r request) (objects.WatchPage, error) {
	for pauses := newBackoff(forever, maxPause); ; {
		page, err := doJSON[objects.WatchPage](ctx, c, r)
		if err == nil || !isOutage(err) {
			return page, err
		}

		c.log.Info("the watch of a folder is interrupted", "path", r.path, "err", err)
		if !pauses.next(ctx, 1, 0) {
			return page, ctx.Err()
		}
	}
}

func isOutage(err error) bool {
	shouldRetry, _ := retryable(err)
	return shouldRetry || errors.Is(err, wire.ErrUnavailable) || errors.Is(err, wire.ErrTimeout) || errors.Is(err, wire.ErrDiskFull)
}
