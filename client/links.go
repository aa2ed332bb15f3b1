package client

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// CreateLink shows existing files as a read-only folder of a bucket, or of each member of a set. It
// replaces a link of the same folder. It creates a missing bucket, and waits up to wait for that.
//
// The first scan runs in the background, and a job need not wait for it. To wait for its end, call
// [Client.ScanLinks] with IfNew.
//
// Errors: ErrInvalidArgument (the agent may not or cannot read the origin), ErrConflict (the folder has
// objects, or overlaps a link), and those of [Client.CreateBucket]. A refused call creates nothing.
func (c *Client) CreateLink(ctx context.Context, bucket wire.FrameDBID, spec wire.LinkSpec, wait time.Duration) (wire.CreatedLinks, error) {
	return doJSON[wire.CreatedLinks](ctx, c, newRequest(http.MethodPost, bucketsPath).at(bucket).sub("links").json(spec).waiting(wait))
}

// CheckOrigin returns nil if the agent that answers may and can read the origin of a link. It changes nothing.
//
// Errors: ErrInvalidArgument.
func (c *Client) CheckOrigin(ctx context.Context, spec wire.LinkSpec) error {
	_, err := doJSON[struct{}](ctx, c, newRequest(http.MethodPost, "/v1/origins/check").json(spec))
	return err
}

// ScanLinks brings the listings of links up to date. It returns the status of each link, also together
// with the errors of those that are unavailable. progress may be nil.
//
// Errors: ErrUnavailable, ErrNotFound (the folder has no link), and those of [Client.BucketsNamed].
func (c *Client) ScanLinks(ctx context.Context, bucket wire.FrameDBID, scan wire.ScanLinks, progress func(wire.BackupProgress)) ([]wire.LinkStatus, error) {
	statuses, _, err := runJob[[]wire.LinkStatus](ctx, c, newRequest(http.MethodPost, bucketsPath).at(bucket).sub("scan").json(scan), progress)
	if err != nil {
		return nil, err
	}

	for _, link := range statuses {
		if link.State == wire.LinkUnavailable {
			err = errors.Join(err, wire.Errorf(wire.CodeUnavailable, "%s/%s is unavailable: %s", link.Bucket, link.Folder, link.Reason))
		}
	}
	return statuses, err
}

// RemoveLink removes the link of a folder from a bucket, or from each member of a set, and returns what
// it has removed. The files and the results of jobs stay.
//
// Errors: ErrNotFound, and those of [Client.BucketsNamed].
func (c *Client) RemoveLink(ctx context.Context, bucket wire.FrameDBID, folder string) ([]wire.LinkStatus, error) {
	return doJSON[[]wire.LinkStatus](ctx, c, newRequest(http.MethodDelete, bucketsPath).at(bucket).sub("links").with("folder", folder))
}
