package s3client

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/lag"
)

// IsMissing reports whether the server has said that a key does not exist in a bucket that does.
func IsMissing(err error) bool {
	return wire.CodeOf(err) == wire.CodeNotFound && wire.AsError(err).Field == ""
}

// ReadSmall returns at most limit bytes from the start of an object.
func (c *Client) ReadSmall(ctx context.Context, key string, limit int64) ([]byte, error) {
	body, _, _, err := c.Core.GetObject(ctx, c.Bucket, key, minio.GetObjectOptions{})
	if err != nil {
		return nil, c.Fail(ctx, key, err)
	}
	defer body.Close()

	data, err := io.ReadAll(io.LimitReader(body, limit))
	return data, c.Fail(ctx, key, err)
}

// AwaitWritten waits until the server shows a key that it has just acknowledged. It reports no failure,
// which the caller's next read will meet.
func (c *Client) AwaitWritten(ctx context.Context, key string) {
	isMissing := func() bool {
		_, err := c.ReadSmall(ctx, key, 0)
		return IsMissing(err)
	}

	if isMissing() {
		_ = lag.NewWaiter(lag.Limit).Await(ctx, time.Now(), isMissing)
	}
}

// OpenRange returns n bytes from off of an object that is known to have size bytes.
//
// Errors: ErrCorrupt if the object has another size, ErrUnavailable if the server sends another range.
func (c *Client) OpenRange(ctx context.Context, key string, off, n, size int64) (io.ReadCloser, error) {
	var opts minio.GetObjectOptions
	if n < size {
		opts.Set("Range", fmt.Sprintf("bytes=%d-%d", off, off+n-1))
	}

	body, info, header, err := c.Core.GetObject(ctx, c.Bucket, key, opts)
	if minio.ToErrorResponse(err).Code == minio.InvalidRange {
		return nil, wire.Errorf(wire.CodeCorrupt, "%s has fewer than %d bytes", key, size)
	}
	if err != nil {
		return nil, c.Fail(ctx, key, err)
	}

	if err := checkRange(key, header.Get("Content-Range"), info.Size, off, n, size); err != nil {
		body.Close()
		return nil, err
	}
	return body, nil
}

// checkRange compares the Content-Range and the Content-Length of a response with the request.
func checkRange(key, sent string, length, off, n, size int64) error {
	total, isRight := length, off == 0 // without a range, the response is the whole object
	if sent != "" {
		span, of, _ := strings.Cut(sent, "/")
		isRight = span == fmt.Sprintf("bytes %d-%d", off, off+n-1) && (length < 0 || length == n)

		var err error
		if total, err = strconv.ParseInt(of, 10, 64); err != nil {
			total = -1 // the server need not know it
		}
	}

	// A server may have left out the header of a range, so a length alone counts only for a whole object.
	isTotalKnown := total >= 0 && (sent != "" || n == size)
	switch {
	case isTotalKnown && total != size:
		return wire.Errorf(wire.CodeCorrupt, "%s has %d bytes instead of %d", key, total, size)
	case !isRight, total >= 0 && total != size:
		return wire.Errorf(wire.CodeUnavailable, "S3 was asked for %d bytes from %d of %s, and has sent the range %.100q with %d bytes", n, off, key, sent, length)
	}
	return nil
}

// Delete deletes an object. A missing object is not an error.
func (c *Client) Delete(ctx context.Context, key string) error {
	err := c.Fail(ctx, key, c.Core.RemoveObject(ctx, c.Bucket, key, minio.RemoveObjectOptions{}))
	if IsMissing(err) {
		return nil
	}
	return err
}
