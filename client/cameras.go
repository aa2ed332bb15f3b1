package client

import (
	"context"
	"net/http"
	"time"

	"github.com/framedb/framedb/client/wire"
)

const camerasPath = "/v1/cameras"

// Cameras returns all cameras with their states, sorted by source.
func (c *Client) Cameras(ctx context.Context) ([]wire.Camera, error) {
	return doJSON[[]wire.Camera](ctx, c, newRequest(http.MethodGet, camerasPath))
}

// AddCamera maps a source with consumer groups and gives it a camera. It creates a cluster if the
// deployment has none. It waits up to wait for a picture; with 0, the default pixels are JPEG.
// A camera that sends none is no error: it stays, and its Status has the cause. Repeating the
// call changes nothing.
//
// Errors: ErrAlreadyExists (the source has a camera with other settings), ErrInvalidArgument,
// ErrNotFound and ErrConflict (see Field), ErrNoCluster, ErrForbidden, ErrOutcomeUnknown.
func (c *Client) AddCamera(ctx context.Context, source wire.SourceID, camera wire.AddCamera, wait time.Duration) (wire.Camera, error) {
	return doJSON[wire.Camera](ctx, c, newRequest(http.MethodPost, camerasPath).at(source).json(camera).waiting(wait))
}

// UpdateCamera changes the settings that are named, and waits like [Client.AddCamera]. It never
// undoes a concurrent change of other settings.
//
// Errors: ErrNotFound, ErrInvalidArgument, ErrConflict, ErrForbidden, ErrOutcomeUnknown.
func (c *Client) UpdateCamera(ctx context.Context, source wire.SourceID, settings wire.CameraSettings, wait time.Duration) (wire.Camera, error) {
	return doJSON[wire.Camera](ctx, c, newRequest(http.MethodPatch, camerasPath).at(source).json(settings).waiting(wait))
}

// RemoveCamera stops a camera and unmaps its source, unless a queue or a directory feeds it too.
// What was recorded stays until it expires.
//
// Errors: ErrNotFound, ErrConflict, ErrOutcomeUnknown.
func (c *Client) RemoveCamera(ctx context.Context, source wire.SourceID) (wire.Camera, error) {
	return doJSON[wire.Camera](ctx, c, newRequest(http.MethodDelete, camerasPath).at(source))
}
