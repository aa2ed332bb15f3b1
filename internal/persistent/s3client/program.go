package s3client

import (
	"context"
	"errors"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/framedb/framedb/internal/persistent/awschain"
)

// probeTimeout lets a program learn within 10 s that its server does not answer.
const probeTimeout = 8 * time.Second

// Program has what a user's program knows of a bucket.
type Program struct {
	Server awschain.Server
	Bucket string
	// Keys is nil for a public bucket.
	Keys KeySource
}

// OpenReader returns a reader of the whole bucket, once that has listed the prefix. It follows the bucket to
// another region. All errors name the program's settings, and not those of an agent.
//
// Errors: those of NewReader and of Client.Fail.
func (p Program) OpenReader(ctx context.Context, prefix string, tries int) (*Reader, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()

	t := p.target()
	keys := &renewedKeys{source: p.Keys}

	for mayFollow := true; ; mayFollow = false {
		c, err := newClientWith(t, keys, p.Server.DualStack, tries)
		if err != nil {
			return nil, err
		}
		c.rights, c.isOfProgram = readerRights, true

		first, err := c.probe(ctx, prefix)
		if err == nil {
			return &Reader{client: c, probed: first}, nil
		}
		c.Close()

		t.Region = c.otherRegion(err)
		switch {
		case errors.Is(ctx.Err(), context.DeadlineExceeded):
			return nil, c.translate(prefix, err)
		case t.Region == "" || !mayFollow:
			return nil, c.Fail(ctx, prefix, err)
		}
	}
}

func (p Program) target() Target {
	t := Target{
		Name: "url", Endpoint: p.Server.Endpoint, Bucket: p.Bucket, Region: p.Server.Region,
		CAFile: p.Server.CAFile, Insecure: p.Server.Insecure, VirtualHost: p.Server.VirtualHost,
	}
	if p.Keys == nil {
		t.Anonymous = true
	} else {
		t.Credentials = awsCredentials
	}
	return t
}

// ProbedKey returns the first key that the prefix of OpenReader had then, or "".
func (r *Reader) ProbedKey() string { return r.probed }

// probe returns the first key, and the error of the S3 client as it is.
func (c *Client) probe(ctx context.Context, prefix string) (string, error) {
	for first := range c.Core.ListObjectsIter(ctx, c.Bucket, minio.ListObjectsOptions{Prefix: prefix, Recursive: true, MaxKeys: 1}) {
		return first.Key, first.Err
	}
	return "", ctx.Err()
}
