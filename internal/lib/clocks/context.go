package clocks

import (
	"context"
	"time"
)

// The values of this file are options of single calls. They travel in contexts, because they pass
// through the public objects.Backend.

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
