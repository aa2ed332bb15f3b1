package objects

import (
	"context"
	"io"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// CopyOptions says how an object is copied.
type CopyOptions struct {
	Condition // applies to the destination
	// CheckSize, if not nil, is called with the size of the version that the copy has opened. An error
	// ends the copy before it writes anything.
	CheckSize func(size int64) error
	// Progress, if not nil, is called with the number of bytes of each read.
	Progress func(n int)
	// Replicas and ReplicaTimeout are as in PutOptions.
	Replicas       int
	ReplicaTimeout time.Duration
}

// Copy streams an object to the same or another Store, including its content type, user
// metadata and expiry time. The copy is stored only if it matches the original's
// checksum. The copy of a linked file is an ordinary object, with a checksum of its own.
//
// Errors: those of Get, CheckSize, Reader and Put.
func Copy(ctx context.Context, dst *Store, to Key, src *Store, from Key, opts CopyOptions) (Info, error) {
	r, err := src.Get(ctx, from, GetOptions{})
	if err != nil {
		return Info{}, err
	}
	defer r.Close()
	info := r.Info()
	put := PutOptions{
		Size: &info.Size, ContentType: info.ContentType, User: info.User, Expires: info.Expires, Condition: opts.Condition,
		Replicas: opts.Replicas, ReplicaTimeout: opts.ReplicaTimeout,
	}
	if !info.Linked {
		put.Checksum = &info.Sum
	}
	if !info.Expires.IsZero() && time.Until(info.Expires) < time.Millisecond {
		return Info{}, wire.Errorf(wire.CodeNotFound, "object %q has just expired", from)
	}
	if opts.CheckSize != nil {
		if err := opts.CheckSize(info.Size); err != nil {
			return Info{}, err
		}
	}
	if opts.Progress == nil {
		return dst.Put(ctx, to, r, put)
	}
	return dst.Put(ctx, to, progressReader{r, opts.Progress}, put)
}

// progressReader reports the size of each read.
type progressReader struct {
	r        io.Reader
	progress func(n int)
}

func (pr progressReader) Read(p []byte) (int, error) {
	n, err := pr.r.Read(p)
	pr.progress(n)
	return n, err
}
