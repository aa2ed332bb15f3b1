package clocks

import (
	"context"
	"time"
)

// The values of this file travel in contexts, because fields would make them a part of the public API.

// Limit restricts what the sweep of a database deletes by age.
type Limit struct {
	// Trusts gets the database's time, and reports whether the sweep may go by it. Nil means no.
	Trusts func(time.Time) bool
	// Room, if not nil, names the expired objects that must go even so.
	Room *Room
}

// Room asks a sweep for space on a full disk. It deletes the objects below Prefix that have expired
// first, until Bytes are freed.
type Room struct {
	Prefix string
	Bytes  int64

	// The sweep adds to these fields.
	Objects int
	Freed   int64
}

type (
	limitKey   struct{}
	watchKey   struct{}
	presentKey struct{}
)

// WithLimit restricts the sweeps that run in the returned context.
func WithLimit(ctx context.Context, l Limit) context.Context {
	return context.WithValue(ctx, limitKey{}, l)
}

// LimitOf returns the value of WithLimit.
func LimitOf(ctx context.Context) (l Limit, found bool) {
	l, found = ctx.Value(limitKey{}).(Limit)
	return l, found
}

// WithPresent makes the puts in the returned context count their TTL from the given time, if the
// database's clock is behind it by more than Tolerance.
func WithPresent(ctx context.Context, present time.Time) context.Context {
	return context.WithValue(ctx, presentKey{}, present)
}

// PresentOf returns the value of WithPresent, or zero.
func PresentOf(ctx context.Context) time.Time {
	present, _ := ctx.Value(presentKey{}).(time.Time)
	return present
}

// WithWatch hands w to the recorder that runs in the returned context.
func WithWatch(ctx context.Context, w *Watch) context.Context {
	return context.WithValue(ctx, watchKey{}, w)
}

// WatchOf returns the value of WithWatch, or nil.
func WatchOf(ctx context.Context) *Watch {
	w, _ := ctx.Value(watchKey{}).(*Watch)
	return w
}
