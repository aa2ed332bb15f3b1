package bodies

import "context"

// Fence identifies one attempt to remove an empty bucket. Zero is no fence.
type Fence int64

// Fencer is the part of a Catalog that keeps an empty bucket empty. While a fence stands, each put fails
// with ErrUnavailable. Each method may be repeated.
type Fencer interface {
	// FenceIfEmpty sets a fence in the transaction that finds no object. It replaces an earlier fence.
	//
	// Errors: ErrConflict (there is an object, perhaps an expired one).
	FenceIfEmpty(ctx context.Context, fence Fence) error
	// StandingFence returns zero if there is none.
	StandingFence(ctx context.Context) (Fence, error)
	// LiftFence does nothing unless this fence stands.
	LiftFence(ctx context.Context, fence Fence) error
}
