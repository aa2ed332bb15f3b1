// Package s3client connects to a location in S3-compatible storage, and explains its errors. Backups
// and the stores of buckets share it.
package s3client

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"os"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/awschain"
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
	region    string

	// These choose the remedies in errors.
	isAnonymous, hasChain, isOfProgram bool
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
	if t.Credentials == "" {
		return newClientWith(t, &keyFiles{target: t}, t.agentWantsDualStack(), tries)
	}

	t.Region = cmp.Or(t.Region, os.Getenv("AWS_REGION")) // EKS and ECS set it
	return newClientWith(t, &renewedKeys{source: awschain.Retrieve}, t.agentWantsDualStack(), tries)
}

// newClientWith ignores the keys if the target is anonymous.
func newClientWith(t Target, keys credentials.Provider, dualStack bool, tries int) (*Client, error) {
	t.Region = cmp.Or(t.Region, defaultRegion)
	if err := t.Validate(); err != nil {
		return nil, err
	}

	transport, err := t.transport()
	if err != nil {
		return nil, err
	}

	c := &Client{Bucket: t.Bucket, transport: transport, rights: writerRights, region: t.Region}
	c.isAnonymous, c.hasChain = t.Anonymous, t.Credentials != ""
	c.versions = &versions{next: newThrottle(transport)}
	if c.Core, err = t.client(c.versions, keys, tries); err != nil {
		return nil, err
	}

	// The library's default is dual stack, whose hosts bypass a VPC's private endpoints.
	c.Core.SetS3EnableDualstack(dualStack || strings.Contains(t.Endpoint, ".dualstack."))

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
