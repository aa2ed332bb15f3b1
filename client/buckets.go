package client

import (
	"context"
	"net/http"
	"time"

	"github.com/framedb/framedb/client/wire"
)

const bucketsPath = "/v1/buckets"

// Buckets returns all buckets with their bytes, sorted by name. It takes a few seconds if
// one of them does not answer.
func (c *Client) Buckets(ctx context.Context) ([]wire.Bucket, error) {
	return doJSON[[]wire.Bucket](ctx, c, newRequest(http.MethodGet, bucketsPath))
}

// BucketsNamed is like [Client.Buckets], for one bucket or the members of a set.
//
// Errors: ErrNotFound, ErrConflict (the instance is not a bucket).
func (c *Client) BucketsNamed(ctx context.Context, name wire.FrameDBID) ([]wire.Bucket, error) {
	return doJSON[[]wire.Bucket](ctx, c, newRequest(http.MethodGet, bucketsPath).at(name))
}

// CreateBucket creates a bucket or a set of them, and waits like [Client.CreateStorage].
// [Client.Objects] then gives access to the objects.
//
// Errors: those of CreateStorage.
func (c *Client) CreateBucket(ctx context.Context, spec wire.CreateBucket, wait time.Duration) (wire.CreatedBuckets, error) {
	return doJSON[wire.CreatedBuckets](ctx, c, newRequest(http.MethodPost, bucketsPath).json(spec).waiting(wait))
}

// AdoptBucket makes a bucket of its folder below a node's bodies_dir, and waits like [Client.CreateStorage].
// It takes over a bucket with that folder's identity if that one's node is down. It may be repeated.
// [Client.CheckBucketQuickly] then names the objects that a copy of a folder lacks.
//
// Errors: ErrNotFound (there is no such folder), ErrAlreadyExists (something else has the name),
// ErrConflict (the bucket is live elsewhere, or the folder is not a whole bucket), ErrInvalidArgument.
func (c *Client) AdoptBucket(ctx context.Context, name wire.FrameDBID, adopt wire.AdoptBucket, wait time.Duration) (wire.AdoptedBucket, error) {
	return doJSON[wire.AdoptedBucket](ctx, c, newRequest(http.MethodPost, bucketsPath).at(name).sub("adopt").json(adopt).waiting(wait))
}

// UpdateBucket changes a bucket or all members of a set, and waits like [Client.CreateStorage].
//
// Errors: those of UpdateStorage; ErrConflict (the instance is not a bucket).
func (c *Client) UpdateBucket(ctx context.Context, name wire.FrameDBID, update wire.UpdateBucket, wait time.Duration) ([]wire.Bucket, error) {
	return doJSON[[]wire.Bucket](ctx, c, newRequest(http.MethodPatch, bucketsPath).at(name).json(update).waiting(wait))
}

// RemoveBucket removes a bucket or all members of a set with their objects, and returns their
// last state. It waits up to wait; after that, the removal continues in the background.
//
// Errors: those of RemoveStorage; ErrConflict (the instance is not a bucket).
func (c *Client) RemoveBucket(ctx context.Context, name wire.FrameDBID, wait time.Duration) ([]wire.Bucket, error) {
	return doJSON[[]wire.Bucket](ctx, c, newRequest(http.MethodDelete, bucketsPath).at(name).waiting(wait))
}

// ForgetBucket is like RemoveBucket, but leaves a bucket's folder, its store and an external database as
// they are. It also ends a removal that cannot reach them. [Client.AdoptBucket] takes a folder up again,
// and CreateBucket.Identity a store.
//
// Errors: those of RemoveBucket; ErrConflict (its database would be lost, and no removal has begun).
func (c *Client) ForgetBucket(ctx context.Context, name wire.FrameDBID, wait time.Duration) ([]wire.Bucket, error) {
	return doJSON[[]wire.Bucket](ctx, c, newRequest(http.MethodDelete, bucketsPath).at(name).with("keep_data", "true").waiting(wait))
}
