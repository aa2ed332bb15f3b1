package objects

import (
	"context"
	"io"
	"maps"
	"math"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/replicawait"
)

// Store accesses the objects of one instance. It is safe for concurrent use.
//
// All methods can return the errors of Backend, and ErrInvalidArgument with the name of
// the invalid field. A refused call changes nothing.
type Store struct {
	backend Backend
	hidden  bool
}

// New returns a Store that uses b.
func New(b Backend) *Store { return &Store{backend: b} }

// Hidden returns a second key space of the same instance, for work in progress such as the
// parts of a multipart upload. Its objects appear in no listing or backup of s, so give them
// a TTL. A deleted one is not kept for its readers. Closing the result does nothing.
//
// Its methods return ErrForbidden without a direct connection to the instance.
func (s *Store) Hidden() *Store { return &Store{backend: s.backend, hidden: true} }

// space returns the backend of the store's key space.
func (s *Store) space(ctx context.Context) (Backend, error) {
	if !s.hidden {
		return s.backend, nil
	}
	return s.backend.Hidden(ctx)
}

// PutOptions says how an object is stored.
type PutOptions struct {
	// Size and Checksum are the expected values, or nil if unknown. A mismatch is refused with
	// ErrInvalidArgument (Field "size") or ErrChecksum.
	Size     *int64
	Checksum *Sum
	// ChecksumAtEnd, if not nil, supplies the expected checksum after the last byte. It may
	// return nil for none. Its error is treated like a read error.
	ChecksumAtEnd func() (*Sum, error)
	// ContentType and User are kept with the object.
	ContentType string
	User        map[string]string
	// UserAtEnd, if not nil, supplies more entries of User after the last byte. It gets the
	// object's checksum. It needs a direct connection to the instance.
	UserAtEnd func(Sum) map[string]string
	// TTL is the object's lifetime in whole milliseconds. With 0 it never expires.
	TTL time.Duration
	// Expires, if not zero, replaces TTL. It is by the database's clock, as in Info. Without a
	// direct connection to the instance, the object expires later by the time that the put takes.
	Expires time.Time
	// Present serves the agent. If a persistent instance's clock is far behind this time, TTL counts from
	// this time. It is ignored over REST.
	Present time.Time `json:"-"`
	Condition
	// Replicas is the least number of a cluster's replicas that must confirm the write (Redis WAIT), or
	// MasterOnly. Without MasterOnly, a write always waits for half of the cluster's members, rounded
	// down. In a cluster of two, it does so only while the replica is online.
	// ErrUnavailable with Field "replicas" means that the master has the write, but too few
	// replicas confirmed it in time. Repeat it without a Condition: a retry that fails its condition
	// has not waited, so the replicas may still lack the write.
	Replicas int
	// ReplicaTimeout bounds the wait for replicas. The maximum and default is 10 s; with Replicas,
	// the default is 3 s. Each 10 MiB of the object add a second.
	ReplicaTimeout time.Duration
}

// MasterOnly, as PutOptions.Replicas, waits for no replica. A failover may then lose the write.
const MasterOnly = replicawait.MasterOnly

// maxTTL, about 292 years, can be rounded up to whole milliseconds without an overflow.
const maxTTL = math.MaxInt64 - time.Millisecond

func (o PutOptions) validate() error {
	if o.Size != nil && *o.Size < 0 {
		return wire.InField("size", wire.Errorf(wire.CodeInvalidArgument, "it is negative"))
	}
	if o.Size != nil && *o.Size > MaxBucketSize {
		return tooLarge()
	}
	if o.TTL < 0 || o.TTL > 0 && o.TTL < time.Millisecond {
		return wire.InField("ttl", wire.Errorf(wire.CodeInvalidArgument, "give 0, or at least 1 ms"))
	}
	if o.Expires.UTC().Year() > 9999 { // JSON has no form for it
		return wire.InField("expires", wire.Errorf(wire.CodeInvalidArgument, "give a time before the year 10000, or none"))
	}
	if o.IfAbsent && (o.IfPresent || len(o.IfMatch) > 0) {
		return wire.InField("if_absent", wire.Errorf(wire.CodeInvalidArgument, "it cannot be combined with if-match"))
	}
	if err := replicawait.For(o.Replicas, o.ReplicaTimeout).Validate(); err != nil {
		return err
	}
	return checkMetadata(o.ContentType, o.User)
}

// Put stores the content of r under key, replacing any existing object. The object becomes
// visible atomically, and the last of concurrent writers wins. An error from r is returned
// wrapped and changes nothing. Put buffers at most 32 MiB.
// The bytes of a *bytes.Reader must not change before Put returns.
//
// Errors besides those of Store: ErrPrecondition, ErrChecksum, ErrTooLarge (above MaxSize,
// a bucket's MaxBucketSize, or the database's limit), ErrConflict (the upload was idle for too
// long and was swept), and r's error.
func (s *Store) Put(ctx context.Context, key Key, r io.Reader, opts PutOptions) (Info, error) {
	if err := key.Validate(); err != nil {
		return Info{}, err
	}
	if err := opts.validate(); err != nil {
		return Info{}, err
	}
	b, err := s.space(ctx)
	if err != nil {
		return Info{}, err
	}
	if opts.Replicas > 0 && !b.CanWaitForReplicas() {
		return Info{}, replicawait.NotACluster()
	}
	if !opts.Expires.IsZero() { // for a backend that knows only a TTL
		opts.TTL = max(time.Until(opts.Expires), time.Millisecond)
	}
	opts.TTL = min(opts.TTL, maxTTL)
	if opts.UserAtEnd != nil { // the source adds to this copy before the backend commits
		user := map[string]string{}
		maps.Copy(user, opts.User)
		opts.User = user
	}
	return b.Put(ctx, key, newSource(r, opts), opts)
}

// GetOptions configures a read.
type GetOptions struct {
	// Range is a part of the object; nil for all.
	Range *Range
	// IfMatch, if not empty, requires that the object has one of these checksums.
	IfMatch []Sum

	// The other fields serve the agent, and are ignored over REST.

	// Lean makes the reader of a large object keep at most LeanBytes between two calls. It then makes
	// more round trips.
	Lean bool `json:"-"`
	// Take, if not nil, is offered the body of a whole object in a bucket. It reports whether it has
	// opened the body itself. The get then opens nothing unless it is read.
	Take func(Body) (isTaken bool) `json:"-"`
}

// LeanBytes is the most that a lean reader keeps between two calls.
const LeanBytes = 512 << 10

// IsLeanFor reports whether an object of this size is to be read leanly. One of up to MaxBuffered bytes
// may be stored as one piece, and is not kept for its readers when it is replaced.
func (o GetOptions) IsLeanFor(size int64) bool { return o.Lean && size > MaxBuffered }

// Body is the file of an object in a bucket, which a get has looked up and not opened yet.
type Body struct {
	Name [16]byte
	Info Info
	// Sums reads the checksums of all blocks from the database.
	Sums func() ([]byte, error)
}

// Get opens an object. The caller must close the reader. ctx also applies to its reads.
//
// Errors besides those of Store: ErrNotFound, ErrPrecondition, ErrRange. See Reader for
// the errors of reads.
func (s *Store) Get(ctx context.Context, key Key, opts GetOptions) (*Reader, error) {
	if err := key.Validate(); err != nil {
		return nil, err
	}
	b, err := s.space(ctx)
	if err != nil {
		return nil, err
	}
	obj, err := b.Open(ctx, key, opts)
	if err != nil {
		return nil, err
	}
	r, err := newReader(ctx, obj, opts)
	if err != nil {
		obj.Close()
		return nil, err
	}
	return r, nil
}

// Stat returns an object's metadata.
//
// Errors besides those of Store: ErrNotFound.
func (s *Store) Stat(ctx context.Context, key Key) (Info, error) {
	if err := key.Validate(); err != nil {
		return Info{}, err
	}
	b, err := s.space(ctx)
	if err != nil {
		return Info{}, err
	}
	return b.Stat(ctx, key)
}

// Exists reports whether there is an object under the key. A missing instance is an ErrNotFound.
func (s *Store) Exists(ctx context.Context, key Key) (bool, error) {
	_, err := s.Stat(ctx, key)
	if wire.CodeOf(err) == wire.CodeNotFound && isMissingKey(err) {
		return false, nil
	}
	return err == nil, err
}

// Delete removes an object.
//
// Errors besides those of Store: ErrNotFound (a condition that needs an object
// gives ErrPrecondition instead), ErrPrecondition.
func (s *Store) Delete(ctx context.Context, key Key, cond Condition) error {
	return s.DeleteWith(ctx, key, DeleteOptions{Condition: cond})
}

// DeleteOptions says how an object is deleted.
type DeleteOptions struct {
	Condition
	// Replicas and ReplicaTimeout are as in PutOptions.
	Replicas       int
	ReplicaTimeout time.Duration
}

// DeleteWith is like Delete, with a choice of the replicas to wait for. Both also wait before they
// return ErrNotFound, so a retry confirms an earlier delete.
func (s *Store) DeleteWith(ctx context.Context, key Key, opts DeleteOptions) error {
	if err := key.Validate(); err != nil {
		return err
	}
	if err := replicawait.For(opts.Replicas, opts.ReplicaTimeout).Validate(); err != nil {
		return err
	}
	if opts.IfAbsent {
		return wire.InField("if_absent", wire.Errorf(wire.CodeInvalidArgument, "this condition cannot be used to delete"))
	}
	b, err := s.space(ctx)
	if err != nil {
		return err
	}

	if opts.Replicas > 0 && !b.CanWaitForReplicas() {
		return replicawait.NotACluster()
	}
	return b.Delete(ctx, key, opts)
}

// Sweep frees abandoned uploads, replaced versions and expired objects. Call it
// periodically, from any number of processes. It works in short steps until it is done.
// Zero ages mean zero, not the defaults.
func (s *Store) Sweep(ctx context.Context, ages SweepAges) (Swept, error) {
	return s.backend.Sweep(ctx, ages)
}

// Close closes the backend.
func (s *Store) Close() error {
	if s.hidden {
		return nil
	}
	return s.backend.Close()
}
