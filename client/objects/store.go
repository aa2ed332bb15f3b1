package objects

import (
	"context"
	"io"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// Store accesses the objects of one instance. It is safe for concurrent use.
//
// All methods can return the errors of Backend, and ErrInvalidArgument with the name of
// the invalid field. A refused call changes nothing.
type Store struct{ backend Backend }

// New returns a Store that uses b.
func New(b Backend) *Store { return &Store{backend: b} }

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
	// TTL is the object's lifetime in whole milliseconds. With 0 it never expires.
	TTL time.Duration
	Condition
}

func (o PutOptions) validate() error {
	if o.Size != nil && *o.Size < 0 {
		return wire.InField("size", wire.Errorf(wire.CodeInvalidArgument, "it is negative"))
	}
	if o.Size != nil && *o.Size > MaxSize {
		return tooLarge()
	}
	if o.TTL < 0 || o.TTL > 0 && o.TTL < time.Millisecond {
		return wire.InField("ttl", wire.Errorf(wire.CodeInvalidArgument, "give 0, or at least 1 ms"))
	}
	if o.IfAbsent && (o.IfPresent || len(o.IfMatch) > 0) {
		return wire.InField("if_absent", wire.Errorf(wire.CodeInvalidArgument, "it cannot be combined with if-match"))
	}
	return checkMetadata(o.ContentType, o.User)
}

// Put stores the content of r under key, replacing any existing object. The object becomes
// visible atomically, and the last of concurrent writers wins. An error from r is returned
// wrapped and changes nothing. Put buffers at most 32 MiB.
//
// Errors besides those of Store: ErrPrecondition, ErrChecksum, ErrTooLarge (above MaxSize
// or the database's limit), ErrConflict (the upload was idle for too long and was swept),
// and r's error.
func (s *Store) Put(ctx context.Context, key Key, r io.Reader, opts PutOptions) (Info, error) {
	if err := key.Validate(); err != nil {
		return Info{}, err
	}
	if err := opts.validate(); err != nil {
		return Info{}, err
	}
	return s.backend.Put(ctx, key, newSource(r, opts), opts)
}

// GetOptions configures a read.
type GetOptions struct {
	// Range is a part of the object; nil for all.
	Range *Range
	// IfMatch, if not empty, requires that the object has one of these checksums.
	IfMatch []Sum
}

// Get opens an object. The caller must close the reader. ctx also applies to its reads.
//
// Errors besides those of Store: ErrNotFound, ErrPrecondition, ErrRange. See Reader for
// the errors of reads.
func (s *Store) Get(ctx context.Context, key Key, opts GetOptions) (*Reader, error) {
	if err := key.Validate(); err != nil {
		return nil, err
	}
	obj, err := s.backend.Open(ctx, key)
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
	return s.backend.Stat(ctx, key)
}

// Exists reports whether there is an object under the key.
func (s *Store) Exists(ctx context.Context, key Key) (bool, error) {
	_, err := s.Stat(ctx, key)
	if wire.CodeOf(err) == wire.CodeNotFound {
		return false, nil
	}
	return err == nil, err
}

// List returns a page of the objects whose keys begin with a prefix. An object that exists
// throughout the listing appears on at least one page.
//
// Errors besides those of Store: ErrConflict with Field "cursor" if Redis has failed over
// or restarted since the previous page. Start again from the first page.
func (s *Store) List(ctx context.Context, opts ListOptions) (Page, error) {
	if len(opts.Prefix) > MaxKey || !printable(opts.Prefix) {
		return Page{}, wire.InField("prefix", wire.Errorf(wire.CodeInvalidArgument, "it is not a valid key prefix"))
	}
	if opts.Limit < 0 || opts.Limit > MaxPage {
		return Page{}, wire.InField("limit", wire.Errorf(wire.CodeInvalidArgument, "give 1 to %d", MaxPage))
	}
	if opts.Limit == 0 {
		opts.Limit = MaxPage
	}
	return s.backend.List(ctx, opts)
}

// Delete removes an object.
//
// Errors besides those of Store: ErrNotFound (a condition that needs an object
// gives ErrPrecondition instead), ErrPrecondition.
func (s *Store) Delete(ctx context.Context, key Key, cond Condition) error {
	if err := key.Validate(); err != nil {
		return err
	}
	if cond.IfAbsent {
		return wire.InField("if_absent", wire.Errorf(wire.CodeInvalidArgument, "this condition cannot be used to delete"))
	}
	return s.backend.Delete(ctx, key, cond)
}

// Sweep frees abandoned uploads, replaced versions and expired objects. Call it
// periodically, from any number of processes; each call does a bounded amount of work.
// Zero ages mean zero, not the defaults.
func (s *Store) Sweep(ctx context.Context, ages SweepAges) (Swept, error) {
	return s.backend.Sweep(ctx, ages)
}

// Close closes the backend.
func (s *Store) Close() error { return s.backend.Close() }
