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
type Reader struct {
	client *Client
	// probed is the key that Program.OpenReader has listed, or "".
	probed string
}

// Object is what a server says of an object.
type Object struct {
	Key      string
	Size     int64
	Modified time.Time
	// ETag has no quotes.
	ETag string
}

// NewReader is like New, but also takes an anonymous target.
func NewReader(t Target, tries int) (*Reader, error) {
	client, err := newClient(t, tries)
	if err != nil {
		return nil, err
	}

	client.rights = readerRights
	return &Reader{client: client}, nil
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
	return r.list(ctx, prefix, true, pageSize, visit)
}

func (r *Reader) list(ctx context.Context, prefix string, isRecursive bool, pageSize int, visit func(Object) bool) error {
	c := r.client
	opts := minio.ListObjectsOptions{Prefix: c.Root + prefix, Recursive: isRecursive, MaxKeys: pageSize}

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

// Section is a range of one version of an object.
type Section struct {
	Key string
	// Size is that of the whole object.
	Size           int64
	Offset, Length int64
	// IsVersion reports whether the object that the server sends is the wanted version.
	IsVersion func(Object) bool
}

// Open returns the bytes of a section. It makes one request, and returns no byte of another version.
//
// Errors: ErrConflict if the object has been replaced or deleted.
func (r *Reader) Open(ctx context.Context, s Section) (io.ReadCloser, error) {
	c := r.client
	var opts minio.GetObjectOptions
	if s.Length < s.Size {
		opts.Set("Range", fmt.Sprintf("bytes=%d-%d", s.Offset, s.Offset+s.Length-1))
	}

	body, info, header, err := c.Core.GetObject(ctx, c.Bucket, c.Root+s.Key, opts)
	isGone := IsMissing(c.Fail(ctx, s.Key, err)) || minio.ToErrorResponse(err).Code == minio.InvalidRange
	if err != nil && !isGone {
		return nil, c.Fail(ctx, s.Key, err)
	}

	sent := objectOf(s.Key, &info)
	sent.Size = s.Size // the response has that of the range; checkRange compares the object's

	if isGone || !s.IsVersion(sent) {
		err = wire.Errorf(wire.CodeConflict, "%q has been replaced or deleted", s.Key)
	} else {
		err = checkRange(s.Key, header.Get("Content-Range"), info.Size, s.Offset, s.Length, s.Size)
	}
	if err != nil && body != nil {
		body.Close()
	}
	return body, err
}
