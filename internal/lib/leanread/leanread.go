// Package leanread lets the agent ask for a reader of objects that buffers little. Such a reader
// makes more round trips, so the agent asks only while its memory for transfers is scarce.
package leanread

import "context"

const (
	// Bytes is the most that a lean reader keeps between two calls.
	Bytes = 512 << 10
	// above is objects.MaxBuffered. A smaller object may be stored as one piece, and is not kept
	// for its readers when it is replaced.
	above = 6 << 20
)

type key struct{}

// With returns a context that makes the readers of large objects lean.
func With(ctx context.Context) context.Context { return context.WithValue(ctx, key{}, true) }

// Applies reports whether an object of this size is to be read leanly.
func Applies(ctx context.Context, size int64) bool { return size > above && ctx.Value(key{}) != nil }
