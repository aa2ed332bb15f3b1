package client

import (
	"context"
	"errors"
	"net/http"

	"github.com/framedb/framedb/client/wire"
)

// CheckBucket reads all objects of a bucket, or of each member of a set, on the node that has them.
// It returns a report for each bucket, also together with the errors of [wire.BucketCheck.Err].
// progress may be nil.
//
// Errors: ErrCorrupt (objects are damaged), ErrUnavailable (some could not be checked), and those of
// [Client.BucketsNamed].
func (c *Client) CheckBucket(ctx context.Context, name wire.FrameDBID, progress func(wire.BackupProgress)) ([]wire.BucketCheck, error) {
	return c.checkBucket(ctx, newRequest(http.MethodPost, bucketsPath).at(name).sub("check"), progress)
}

// CheckBucketQuickly is like [Client.CheckBucket], but only looks whether the file of each object is on
// the bucket's node, with its size. It marks no object as damaged.
func (c *Client) CheckBucketQuickly(ctx context.Context, name wire.FrameDBID, progress func(wire.BackupProgress)) ([]wire.BucketCheck, error) {
	return c.checkBucket(ctx, newRequest(http.MethodPost, bucketsPath).at(name).sub("check").with("quick", "true"), progress)
}

func (c *Client) checkBucket(ctx context.Context, r request, progress func(wire.BackupProgress)) ([]wire.BucketCheck, error) {
	reports, _, err := runJob[[]wire.BucketCheck](ctx, c, r, progress)
	if err != nil {
		return nil, err
	}

	// Damage comes first, because the first error gives the code.
	var damaged, unchecked error
	for _, report := range reports {
		if report.Damaged > 0 {
			damaged = errors.Join(damaged, report.Err())
		} else {
			unchecked = errors.Join(unchecked, report.Err())
		}
	}
	return reports, errors.Join(damaged, unchecked)
}
