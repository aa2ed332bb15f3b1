// Package s3client connects to a location in S3-compatible storage, and explains its errors. Backups
// and the stores of buckets share it.
package s3client

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/minio/minio-go/v7"

	"github.com/framedb/framedb/client/wire"
)

// Client reaches one Target. It is safe for concurrent use.
type Client struct {
	Core   *minio.Core
	Bucket string
	// Root is the target's prefix. It is empty, or ends with '/'.
	Root string

	transport *http.Transport
	versions  *versions
	rights    string // that the key needs

	isAnonymous bool
}

// New returns a client without connecting. The caller must close it. tries limits the attempts at
// a request that gets a server error or no response.
//
// Errors: those of Target.Validate, and the same for an anonymous target.
func New(t Target, tries int) (*Client, error) {
	if t.Anonymous {
		return nil, invalid("anonymous", "only an entry of origins can do without keys: give access_key_file and secret_key_file")
	}
	return newClient(t, tries)
}

func newClient(t Target, tries int) (*Client, error) {
	if err := t.Validate(); err != nil {
		return nil, err
	}

	transport, err := t.transport()
	if err != nil {
		return nil, err
	}

	c := &Client{Bucket: t.Bucket, transport: transport, rights: writerRights, isAnonymous: t.Anonymous}
	c.versions = &versions{next: newThrottle(transport)}
	if c.Core, err = t.client(c.versions, tries); err != nil {
		return nil, err
	}
	if t.Prefix != "" {
		c.Root = strings.TrimSuffix(t.Prefix, "/") + "/"
	}
	return c, nil
}

// Close closes idle connections.
func (c *Client) Close() { c.transport.CloseIdleConnections() }

// Fail converts an error of the S3 client to a *wire.Error, whose Field names the field of
// Target to check, if any.
func (c *Client) Fail(ctx context.Context, key string, err error) error {
	var known *wire.Error
	switch {
	case err == nil:
		return nil
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return wire.Errorf(wire.CodeTimeout, "%s: timed out", key)
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.As(err, &known):
		return err
	}
	return c.translate(key, err)
}
