package s3client

import (
	"context"
	"errors"
	"io"

	"github.com/framedb/framedb/client/wire"
)

// Readers has the readers that one call may use, the newest first. It has the methods of Reader, and tries
// the next reader where credentials are refused. So the scans of a job go on while any of its programs can list.
type Readers []*Reader

// each returns the newest reader's error if all are refused.
func (all Readers) each(call func(*Reader) error) (first error) {
	for _, reader := range all {
		err := call(reader)
		if !MayBeOfCredentials(err) {
			return err
		}
		if first == nil {
			first = err
		}
	}
	return first
}

// MayBeOfCredentials reports whether other credentials might not get the error.
// That includes ErrInvalidArgument, because a HEAD with an expired token gets a bare 400.
func MayBeOfCredentials(err error) bool {
	return errors.Is(err, wire.ErrForbidden) || errors.Is(err, wire.ErrInvalidArgument) || (err != nil && wire.AsError(err).Field == "credentials")
}

// Location is the same for all readers.
func (all Readers) Location() string { return all[0].Location() }

// Stat is like Reader.Stat.
func (all Readers) Stat(ctx context.Context, key string) (o Object, found bool, err error) {
	err = all.each(func(r *Reader) (err error) {
		o, found, err = r.Stat(ctx, key)
		return err
	})
	return o, found, err
}

// Open is like Reader.Open.
func (all Readers) Open(ctx context.Context, s Section) (body io.ReadCloser, err error) {
	err = all.each(func(r *Reader) (err error) {
		body, err = r.Open(ctx, s)
		return err
	})
	return body, err
}

// List is like Reader.List, but may visit an object again.
func (all Readers) List(ctx context.Context, prefix string, pageSize int, visit func(Object) bool) error {
	return all.each(func(r *Reader) error { return r.List(ctx, prefix, pageSize, visit) })
}

// ListSorted is like Reader.ListSorted. A further reader skips the keys that have been visited.
func (all Readers) ListSorted(ctx context.Context, prefix string, progress func(), visit func(Object) error) error {
	var last string

	return all.each(func(r *Reader) error {
		return r.ListSorted(ctx, prefix, progress, func(o Object) error {
			if o.Key <= last {
				return nil
			}
			if err := visit(o); err != nil {
				return err
			}

			last = o.Key
			return nil
		})
	})
}
