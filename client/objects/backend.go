package objects

import (
	"context"
	"time"
)

// Backend stores objects in one database. Store validates all arguments first. All methods
// are safe for concurrent use. Besides the errors that they list, they can return ctx's
// error or a *wire.Error: ErrUnavailable (nothing was changed), ErrOutcomeUnknown (a
// change may have been applied), ErrOverloaded, ErrDiskFull, ErrForbidden or ErrTooLarge.
type Backend interface {
	// Put reads src until io.EOF, then checks the condition and makes the object visible in
	// one atomic step. Canceling ctx does not interrupt that step. If Put fails before that
	// step, nothing becomes visible. Put buffers at most 24 MiB of the object.
	//
	// Errors: ErrPrecondition; errors from src.
	Put(ctx context.Context, key Key, src *Source, opts PutOptions) (Info, error)
	// Open finds an object for reading. It accepts a range outside the object, because Store
	// checks the range and IfMatch, and then calls Section.
	//
	// Errors: ErrNotFound, ErrCorrupt.
	Open(ctx context.Context, key Key, opts GetOptions) (Object, error)
	// GetBatch reads and verifies what it can of up to MaxPage valid keys in one round trip, which may
	// be nothing. Store reads each other object by itself, and so learns why it is missing.
	GetBatch(ctx context.Context, keys []Key, limit int64) map[Key]Content
	// Stat returns an object's metadata.
	//
	// Errors: ErrNotFound.
	Stat(ctx context.Context, key Key) (Info, error)
	// List returns one page of the objects whose keys begin with a prefix.
	//
	// Errors: ErrConflict with Field "cursor" if the previous page came from another server
	// process. The caller must start again.
	List(ctx context.Context, opts ListOptions) (Page, error)
	// ListSorted serves Store.ListSorted. It gets no Cursor.
	ListSorted(ctx context.Context, opts ListOptions) (Page, error)
	// Delete checks the condition and removes the object in one atomic step.
	//
	// Errors: ErrNotFound, ErrPrecondition.
	Delete(ctx context.Context, key Key, opts DeleteOptions) error
	// DeleteBatch is like Delete for up to MaxPage valid and different keys, in one round trip. It has not
	// touched a key that its result lacks. Store deletes each of those by itself, unless another key has
	// an error that concerns all keys.
	DeleteBatch(ctx context.Context, keys []Key) map[Key]error
	// CanWaitForReplicas reports whether Put and Delete accept Replicas above 0. If not, Store refuses such a call.
	CanWaitForReplicas() bool
	// Hidden returns the backend of Store.Hidden. Sweep and Close cover both key spaces.
	Hidden(ctx context.Context) (Backend, error)
	// Sweep frees data that belongs to no visible object.
	Sweep(ctx context.Context, ages SweepAges) (Swept, error)
	// Close closes all connections.
	Close() error
}

// Object is an open object. It yields the version that was opened or an error, never a mix
// of versions. It is not safe for concurrent use. See Reader.Buffered for its memory.
type Object interface {
	Info() Info
	// Checked reports whether all bytes are in memory and were verified against Info, so that
	// the caller need not compute the checksum again.
	Checked() bool
	// Section limits reading to n bytes starting at off, which must be within the object.
	Section(off, n int64)
	// Next returns the next bytes of the section, or io.EOF after the last. They are valid
	// until the next call. A backend with per-part checksums has verified them.
	//
	// Errors: ErrCorrupt (not the bytes that were stored), ErrConflict (the
	// object was replaced or deleted meanwhile and its bytes are gone).
	Next(ctx context.Context) ([]byte, error)
	Close() error
}

// SweepAges says how old something must be to be swept.
type SweepAges struct {
	// Abandoned is how long an upload may be idle before it is swept. If its writer resumes,
	// it gets ErrConflict. Default 1 h.
	Abandoned time.Duration
	// Replaced is how long replaced and deleted objects are kept for their current readers.
	// Default 10 min.
	Replaced time.Duration
	// Quick skips the steps that examine every key, so that the sweep costs only what it
	// frees and can run every few seconds.
	Quick bool
	// Limit, if not nil, restricts what a persistent instance deletes by its own clock.
	Limit *SweepLimit `json:"-"`
}

// SweepLimit restricts what the sweep of a database deletes by age.
type SweepLimit struct {
	// Trusts gets the database's time, and reports whether the sweep may go by it. Nil means no.
	Trusts func(time.Time) bool
	// Room, if not nil, names the expired objects that must go even so.
	Room *SweepRoom
}

// SweepRoom asks a sweep for space on a full disk. It deletes the objects below Prefix that have expired
// first, until Bytes are freed.
type SweepRoom struct {
	Prefix string
	Bytes  int64

	// The sweep adds to these fields.
	Objects int
	Freed   int64
}

// DefaultSweepAges returns the default ages.
func DefaultSweepAges() SweepAges {
	return SweepAges{Abandoned: time.Hour, Replaced: 10 * time.Minute}
}

// Swept says what a sweep freed.
type Swept struct {
	Expired int // expired objects
	Uploads int // abandoned uploads, and bodies of replaced or deleted objects
	Chunks  int // parts of the versions counted in Uploads
	Stale   int // metadata of objects that another program overwrote or deleted
}
