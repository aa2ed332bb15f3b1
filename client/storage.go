package client

import (
	"context"
	"net/http"
	"time"

	"github.com/framedb/framedb/client/wire"
)

const storagePath = "/v1/storage"

// PersistentInstances returns all persistent instances, sorted by ID.
func (c *Client) PersistentInstances(ctx context.Context) ([]wire.PersistentInstance, error) {
	return doJSON[[]wire.PersistentInstance](ctx, c, stateRead(storagePath))
}

// PersistentInstance returns one persistent instance.
//
// Errors: ErrNotFound, ErrInvalidArgument (invalid ID).
func (c *Client) PersistentInstance(ctx context.Context, id wire.FrameDBID) (wire.PersistentInstance, error) {
	return doJSON[wire.PersistentInstance](ctx, c, stateRead(storagePath).at(id))
}

// CreateStorage creates a persistent instance and waits up to wait (0 to 10 minutes) for
// it to be ready. With 0, it returns the instance in PhaseCreating. Status.Engine names
// the database engine in use.
//
// Errors: ErrTimeout (the creation continues), ErrAlreadyExists, ErrNoLiveNode (no live node carries the tag),
// ErrInvalidArgument with the field named, ErrOutcomeUnknown.
func (c *Client) CreateStorage(ctx context.Context, spec wire.CreateStorage, wait time.Duration) (wire.PersistentInstance, error) {
	return doJSON[wire.PersistentInstance](ctx, c, newRequest(http.MethodPost, storagePath).json(spec).waiting(wait))
}

// UpdateStorage applies the fields that are set in update and waits like
// [Client.CreateStorage]. An update that changes nothing succeeds.
//
// Errors: ErrTimeout, ErrNotFound, ErrConflict (the instance is being removed, or a managed server
// would become external), ErrInvalidArgument, ErrOutcomeUnknown.
func (c *Client) UpdateStorage(ctx context.Context, id wire.FrameDBID, update wire.UpdateStorage, wait time.Duration) (wire.PersistentInstance, error) {
	return doJSON[wire.PersistentInstance](ctx, c, newRequest(http.MethodPatch, storagePath).at(id).json(update).waiting(wait))
}

// MoveStorage replaces one member of an instance with three copies. It waits up to wait until all three
// are complete again; after that, the move continues in the background.
//
// Errors: ErrTimeout, ErrNotFound, ErrInvalidArgument, ErrConflict (no node can take the member, or fewer than two
// other copies are complete), ErrOutcomeUnknown.
func (c *Client) MoveStorage(ctx context.Context, id wire.FrameDBID, move wire.MoveStorage, wait time.Duration) (wire.PersistentInstance, error) {
	return doJSON[wire.PersistentInstance](ctx, c, newRequest(http.MethodPost, storagePath).at(id).sub("move").json(move).waiting(wait))
}

// RemoveStorage removes a persistent instance and its data, and returns its last state. It
// waits up to wait; after that, removal continues in the background. Data on an external
// server is not deleted, unless the instance is a bucket.
//
// Errors: ErrTimeout, ErrNotFound, ErrConflict (it is the target of an ingestion), ErrOutcomeUnknown.
func (c *Client) RemoveStorage(ctx context.Context, id wire.FrameDBID, wait time.Duration) (wire.PersistentInstance, error) {
	return doJSON[wire.PersistentInstance](ctx, c, newRequest(http.MethodDelete, storagePath).at(id).waiting(wait))
}

// CredentialsOf returns the password of an instance. For a persistent instance it also
// returns the user, the database and, during a change, the previous password.
//
// Errors: ErrNotFound, those of Credentials.
func (c *Client) CredentialsOf(ctx context.Context, id wire.FrameDBID) (wire.Credentials, error) {
	if err := id.Validate(); err != nil {
		return wire.Credentials{}, err
	}
	return c.credentials(ctx, id)
}
