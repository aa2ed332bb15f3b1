package s3client

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/base64"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

const (
	// PartSize is the size of the largest request. An upload holds two parts: one is read while the
	// other is sent. S3 demands 5 MiB, and allows 10,000 parts.
	PartSize = 8 << 20
	// firstBuffer is what an upload of unknown size begins with.
	firstBuffer = 256 << 10
	// cleanupTimeout limits the requests whose failure only wastes space.
	cleanupTimeout = 3 * time.Second
)

// Upload describes an object to store.
type Upload struct {
	// Key must be new if the object is larger than PartSize.
	Key    string
	Source io.Reader
	// Size is -1 if it is unknown.
	Size int64
	// Patience is how long a request is repeated after its first failure. The source cannot be read
	// again, so the caller could not do that.
	Patience time.Duration
	// Progress is called whenever the upload advances, from any goroutine. It may be nil.
	Progress func()
}

// Upload stores an object, in parts if it is large. Each request carries its MD5, so the server
// refuses what was damaged in transit. The object appears only after the source has ended well.
//
// Errors: the source's, and those of Fail.
func (c *Client) Upload(ctx context.Context, upload Upload) error {
	u := &uploader{Upload: upload, client: c}

	first, isLast, err := u.readPart(nil)
	if err != nil {
		return err
	}
	if isLast {
		return u.putWhole(ctx, first)
	}

	err = u.repeat(ctx, func() (err error) {
		u.id, err = c.Core.NewMultipartUpload(ctx, c.Bucket, u.Key, minio.PutObjectOptions{})
		return err
	})
	if err != nil {
		return err
	}

	if err := u.putParts(ctx, first); err != nil {
		c.abort(context.WithoutCancel(ctx), u.Key, u.id)
		return err
	}
	return nil
}

type uploader struct {
	Upload
	client *Client
	read   int64                // from Source
	id     string               // of a multipart upload
	parts  []minio.CompletePart // that the server has
}

// readPart reads the next part into buffer, which may be nil. The last part may be empty.
func (u *uploader) readPart(buffer []byte) (part []byte, isLast bool, err error) {
	part = buffer[:0]
	for len(part) < PartSize {
		if len(part) == cap(part) {
			part = append(make([]byte, 0, u.nextCapacity(len(part))), part...)
		}

		n, err := u.Source.Read(part[len(part):cap(part)])
		part = part[:len(part)+n]
		u.read += int64(n)
		if err == io.EOF {
			return part, true, nil
		} else if err != nil {
			return nil, false, err
		}
	}
	return part, false, nil
}

// nextCapacity returns the size for a buffer that is full with n bytes.
func (u *uploader) nextCapacity(n int) int {
	switch {
	case u.Size >= u.read:
		return int(min(int64(n)+u.Size-u.read+1, PartSize)) // with room to read the source's end
	case u.read >= PartSize:
		return PartSize
	}
	return min(max(2*n, firstBuffer), PartSize)
}

func (u *uploader) putWhole(ctx context.Context, data []byte) error {
	c, sum := u.client, md5Of(data)

	return u.repeat(ctx, func() error {
		body := u.newBody(data)
		defer body.withdraw()

		info, err := c.Core.PutObject(ctx, c.Bucket, u.Key, body, int64(len(data)), sum, "", minio.PutObjectOptions{DisableContentSha256: true})
		return confirmed(info.ETag, err)
	})
}

// putParts sends each part while it reads the next one, and then completes the upload.
func (u *uploader) putParts(ctx context.Context, part []byte) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	var spare []byte
	for isLast := false; len(part) > 0; {
		sent := make(chan error, 1)
		go func() { sent <- u.putPart(ctx, part) }()

		var next []byte
		if !isLast {
			var err error
			if next, isLast, err = u.readPart(spare); err != nil {
				cancel()
				<-sent
				return err
			}
		}

		if err := <-sent; err != nil {
			return err
		}
		part, spare = next, part
	}

	return u.complete(ctx)
}

func (u *uploader) putPart(ctx context.Context, data []byte) error {
	c, number := u.client, len(u.parts)+1
	opts := minio.PutObjectPartOptions{Md5Base64: md5Of(data), DisableContentSha256: true}

	return u.repeat(ctx, func() error {
		body := u.newBody(data)
		defer body.withdraw()

		part, err := c.Core.PutObjectPart(ctx, c.Bucket, u.Key, u.id, number, body, int64(len(data)), opts)
		if err := confirmed(part.ETag, err); err != nil {
			return err
		}

		u.parts = append(u.parts, minio.CompletePart{PartNumber: number, ETag: part.ETag})
		return nil
	})
}

// confirmed refuses a success without an entity tag, which a proxy may send in the server's place.
func confirmed(etag string, err error) error {
	if err == nil && etag == "" {
		return wire.InField("endpoint", wire.Errorf(wire.CodeUnavailable, "S3 has not confirmed an upload with an ETag"))
	}
	return err
}

func md5Of(data []byte) string {
	sum := md5.Sum(data)
	return base64.StdEncoding.EncodeToString(sum[:])
}

// repeat sends a request until it succeeds, fails for good, or has used up the patience.
func (u *uploader) repeat(ctx context.Context, request func() error) error {
	err := u.client.Fail(ctx, u.Key, request())

	// The patience begins only now, because a server may take as long to report a timeout.
	end := time.Now().Add(u.Patience)
	pause := retry.NewBackoff(50*time.Millisecond, time.Second)
	for isPatient := u.Patience > 0; isPatient && MayPass(err) && pause.Sleep(ctx); isPatient = time.Now().Before(end) {
		err = u.client.Fail(ctx, u.Key, request())
	}
	return err
}

// MayPass reports whether a request that has failed with an error of Fail is worth repeating.
func MayPass(err error) bool {
	if err == nil {
		return false
	}

	code := wire.CodeOf(err)
	return code == wire.CodeUnavailable || code == wire.CodeOverloaded || code == wire.CodeChecksum
}

// requestBody lends a buffer to a request. An HTTP client may go on reading after its call has returned.
type requestBody struct {
	progress func()

	mu   sync.Mutex
	data *bytes.Reader // nil once it is withdrawn; guarded by mu
}

func (u *uploader) newBody(data []byte) *requestBody {
	return &requestBody{progress: u.Progress, data: bytes.NewReader(data)}
}

func (b *requestBody) Read(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.data == nil {
		return 0, http.ErrBodyReadAfterClose
	}

	if b.progress != nil {
		b.progress()
	}
	return b.data.Read(p)
}

func (b *requestBody) withdraw() {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.data = nil
}

// abort frees the parts of an upload. If it fails, AbortUploads may find them later.
func (c *Client) abort(ctx context.Context, key, id string) {
	ctx, cancel := context.WithTimeout(ctx, cleanupTimeout)
	defer cancel()

	_ = c.Core.AbortMultipartUpload(ctx, c.Bucket, key, id)
}

// AbortUploads aborts the unfinished multipart uploads below prefix whose keys are dead. It reports
// no failure, because not all servers can list them, and not all keys may.
func (c *Client) AbortUploads(ctx context.Context, prefix string, isDead func(key string) bool) {
	const most = 1000

	ctx, cancel := context.WithTimeout(ctx, cleanupTimeout)
	defer cancel()

	found, err := c.Core.ListMultipartUploads(ctx, c.Bucket, prefix, "", "", "", most)
	if err != nil {
		return
	}
	for _, upload := range found.Uploads {
		if isDead(upload.Key) {
			c.abort(ctx, upload.Key, upload.UploadID)
		}
	}
}
