package backup

import (
	"bytes"
	"context"
	"io"
	"iter"
	"strings"
	"time"

	"github.com/cenkalti/backoff/v5"
	"github.com/minio/minio-go/v7"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/persistent/lag"
	"github.com/framedb/framedb/internal/persistent/s3client"
)

// requestTries limits the attempts at a request that gets a server error or no response.
// With pauses of up to a second, the attempts outlast a server restart.
const requestTries = 12

// bucket reads and writes whole S3 objects. Each upload is small (see PieceSize) and
// carries its MD5, so S3 rejects damage in transit. There are no multipart uploads, so
// none can be abandoned.
type bucket struct {
	*s3client.Client
	lag *lag.Waiter
}

// stored is one object of a listing.
type stored struct {
	key      string
	size     int64
	etag     entityTag
	modified time.Time // by the server's clock
}

// put stores data under key. With ifAbsent it returns ErrPrecondition if the key exists
// and the server supports If-None-Match. Conflicts with concurrent requests for the key
// are retried for up to conflictTimeout.
func (b *bucket) put(ctx context.Context, key string, data []byte, ifAbsent bool) (entityTag, error) {
	pause := retry.NewBackoff(50*time.Millisecond, 2*time.Second)
	return backoff.Retry(ctx, func() (entityTag, error) {
		tag, err := b.putOnce(ctx, key, data, ifAbsent)
		if err == nil {
			return tag, nil
		}
		failure := b.Fail(ctx, key, err)
		if !retryableCodes[minio.ToErrorResponse(err).Code] {
			failure = backoff.Permanent(failure)
		}
		return tag, failure
	}, backoff.WithBackOff(pause), backoff.WithMaxElapsedTime(conflictTimeout))
}

// conflictTimeout limits the retries after conflicts.
const conflictTimeout = time.Minute

func (b *bucket) putOnce(ctx context.Context, key string, data []byte, ifAbsent bool) (entityTag, error) {
	opts := minio.PutObjectOptions{SendContentMd5: true, DisableMultipart: true, ContentType: "application/octet-stream"}
	// Over plain HTTP, the client sends a signed empty body without Content-Length,
	// which some servers refuse.
	opts.DisableContentSha256 = len(data) == 0
	if ifAbsent {
		opts.SetMatchETagExcept("*")
	}
	info, err := b.Core.Client.PutObject(ctx, b.Bucket, key, bytes.NewReader(data), int64(len(data)), opts)
	if ifAbsent && minio.ToErrorResponse(err).Code == "NotImplemented" {
		return b.putOnce(ctx, key, data, false)
	}
	if err != nil {
		return entityTag{}, err
	}
	return parseETag(info.ETag), nil
}

// parseETag returns zero unless tag is 32 hexadecimal digits.
func parseETag(tag string) (m entityTag) {
	if m.UnmarshalText([]byte(tag)) != nil {
		return entityTag{}
	}
	return m
}

// bodyTries limits the attempts to read an object whose body is interrupted.
const bodyTries = 4

// get reads an object of at most limit bytes into buf, growing it if needed. It waits for a
// missing piece, because only a piece that was stored is ever asked for.
//
// Errors: ErrNotFound; ErrCorrupt when it is larger than limit.
func (b *bucket) get(ctx context.Context, key string, buf []byte, limit int64) (data []byte, modified time.Time, err error) {
	if isPieceKey(key) {
		return b.getStored(ctx, key, buf, limit)
	}
	return b.getNow(ctx, key, buf, limit)
}

func isPieceKey(key string) bool {
	parts := strings.Split(key, "/")
	_, isPiece := parsePiece(strings.Join(parts[max(len(parts)-2, 0):], "/"))
	return isPiece
}

// getStored is like get for a key that the server has acknowledged, and may not show yet.
func (b *bucket) getStored(ctx context.Context, key string, buf []byte, limit int64) (data []byte, modified time.Time, err error) {
	isMissing := func() bool {
		data, modified, err = b.getNow(ctx, key, buf, limit)
		return s3client.IsMissing(err)
	}

	if isMissing() {
		if interrupted := b.lag.Await(ctx, time.Time{}, isMissing); interrupted != nil {
			err = b.Fail(ctx, key, interrupted)
		}
	}
	return data, modified, err
}

// awaitStored waits until the server shows a head or a mark that it has just acknowledged. It reports no
// failure, which the next reader will meet.
func (b *bucket) awaitStored(ctx context.Context, key string) {
	_, _, _ = b.getStored(ctx, key, nil, maxHead)
}

func (b *bucket) getNow(ctx context.Context, key string, buf []byte, limit int64) (data []byte, modified time.Time, err error) {
	for range bodyTries {
		var complete bool
		if data, modified, complete, err = b.getOnce(ctx, key, buf, limit); complete || ctx.Err() != nil {
			break
		}
	}
	return data, modified, b.Fail(ctx, key, err)
}

// getOnce makes one attempt. complete is false if the body was interrupted, so that a retry
// may help.
func (b *bucket) getOnce(ctx context.Context, key string, buf []byte, limit int64) (_ []byte, _ time.Time, complete bool, _ error) {
	body, info, _, err := b.Core.GetObject(ctx, b.Bucket, key, minio.GetObjectOptions{})
	if err != nil {
		return nil, time.Time{}, true, err
	}
	defer body.Close()
	if info.Size > limit {
		return nil, time.Time{}, true, wire.Errorf(wire.CodeCorrupt, "%s has %d bytes, more than %d", key, info.Size, limit)
	}
	if int64(cap(buf)) < info.Size {
		buf = make([]byte, info.Size)
	}
	buf = buf[:info.Size]
	if _, err := io.ReadFull(body, buf); err != nil {
		return nil, time.Time{}, false, err
	}
	return buf, info.LastModified, true, nil
}

// list yields the objects under prefix in key order, with the prefix removed.
func (b *bucket) list(ctx context.Context, prefix string) iter.Seq2[stored, error] {
	return func(yield func(stored, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		for o := range b.Core.Client.ListObjectsIter(ctx, b.Bucket, minio.ListObjectsOptions{Prefix: prefix, Recursive: true}) {
			if o.Err != nil {
				yield(stored{}, b.Fail(ctx, prefix, o.Err))
				return
			}
			s := stored{key: o.Key[min(len(prefix), len(o.Key)):], size: o.Size, etag: parseETag(o.ETag), modified: o.LastModified}
			if s.key != "" && !yield(s, nil) {
				return
			}
		}
	}
}

// retryableCodes holds the codes that call for a retry, which the S3 client does not make. The
// two conflicts do not imply that the key exists.
var retryableCodes = map[string]bool{"ConditionalRequestConflict": true, "OperationAborted": true, "IncompleteBody": true}
