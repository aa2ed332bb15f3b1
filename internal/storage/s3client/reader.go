package s3client

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/framedb/framedb/client/wire"
)

// Reader reaches a Target whose objects belong to the user. It cannot change them. Its keys are
// relative to the target's prefix. It is safe for concurrent use.
type Reader struct{ client *Client }

// Object is what a server says of an object.
type Object struct {
	Key      string
	Size     int64
	Modified time.Time
	// ETag has no quotes.
	ETag string
}

// NewReader is like New.
func NewReader(t Target, tries int) (*Reader, error) {
	client, err := New(t, tries)
	if err != nil {
		return nil, err
	}

	client.rights = readerRights
	return &Reader{client}, nil
}

// Close closes idle connections.
func (r *Reader) Close() { r.client.Close() }

// Location names the server, the bucket and the prefix.
func (r *Reader) Location() string {
	return r.client.Core.EndpointURL().Host + "/" + r.client.Bucket + "/" + r.client.Root
}

// List calls visit for each object that has the prefix, in the server's order, until visit returns
// false. pageSize is how many it asks for at once.
func (r *Reader) List(ctx context.Context, prefix string, pageSize int, visit func(Object) bool) error {
	c := r.client
	opts := minio.ListObjectsOptions{Prefix: c.Root + prefix, Recursive: true, MaxKeys: pageSize}

	for o := range c.Core.ListObjectsIter(ctx, c.Bucket, opts) {
		if o.Err != nil {
			return c.Fail(ctx, opts.Prefix, o.Err)
		}
		if !visit(objectOf(strings.TrimPrefix(o.Key, c.Root), &o)) {
			return nil
		}
	}
	return ctx.Err() // the listing ends silently with its context
}

func objectOf(key string, o *minio.ObjectInfo) Object {
	return Object{Key: key, Size: o.Size, Modified: o.LastModified, ETag: strings.Trim(o.ETag, `"`)}
}

// Stat returns false if the server answers with 404. That may also mean a missing bucket, because
// the answer has no body.
func (r *Reader) Stat(ctx context.Context, key string) (o Object, found bool, err error) {
	c := r.client
	info, err := c.Core.StatObject(ctx, c.Bucket, c.Root+key, minio.StatObjectOptions{})
	if minio.ToErrorResponse(err).StatusCode == http.StatusNotFound {
		return Object{}, false, nil
	}
	return objectOf(key, &info), err == nil, c.Fail(ctx, key, err)
}

// Open returns n bytes from off of exactly this version of an object.
//
// Errors: ErrConflict if the object has been replaced or deleted.
func (r *Reader) Open(ctx context.Context, o Object, off, n int64) (io.ReadCloser, error) {
	c := r.client
	var opts minio.GetObjectOptions
	if n < o.Size {
		opts.Set("Range", fmt.Sprintf("bytes=%d-%d", off, off+n-1))
	}

	body, info, header, err := c.Core.GetObject(ctx, c.Bucket, c.Root+o.Key, opts)
	isGone := IsMissing(c.Fail(ctx, o.Key, err)) || minio.ToErrorResponse(err).Code == minio.InvalidRange
	if err != nil && !isGone {
		return nil, c.Fail(ctx, o.Key, err)
	}

	if isGone || strings.Trim(info.ETag, `"`) != o.ETag {
		err = wire.Errorf(wire.CodeConflict, "%q has been replaced or deleted", o.Key)
	} else {
		err = checkRange(o.Key, header.Get("Content-Range"), info.Size, off, n, o.Size)
	}
	if err != nil && body != nil {
		body.Close()
	}
	return body, err
}
