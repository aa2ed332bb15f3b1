package s3client

import (
	"context"
	"sync"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/framedb/framedb/internal/lib/retry"
)

// completionLimit bounds the time in which a server joins the parts of an upload. AWS may take minutes.
// A bucket gives up a put that has read nothing for 15 minutes.
const completionLimit = 10 * time.Minute

// complete makes an object of the parts.
func (u *uploader) complete(ctx context.Context) error {
	var watcher sync.WaitGroup
	defer watcher.Wait()
	ctx, cancel := context.WithTimeout(ctx, completionLimit)
	defer cancel()

	// A server that is at work sends blanks, or nothing. It counts as alive while it answers other requests.
	if u.Progress != nil {
		watcher.Go(func() {
			for pause := retry.NewBackoff(time.Second, 5*time.Second); pause.Sleep(ctx); {
				if _, err := u.isComplete(ctx); !MayPass(u.client.Fail(ctx, u.Key, err)) && ctx.Err() == nil {
					u.Progress()
				}
			}
		})
	}

	c := u.client
	return u.repeat(ctx, func() error {
		_, err := c.Core.CompleteMultipartUpload(ctx, c.Bucket, u.Key, u.id, u.parts, minio.PutObjectOptions{})
		if err == nil {
			return nil
		}

		// After a completion whose answer was lost, the server has the object, but not the upload.
		if isComplete, _ := u.isComplete(ctx); isComplete {
			return nil
		}
		return err
	})
}

// isComplete reports whether the server has the object. Its error is that of the S3 client.
func (u *uploader) isComplete(ctx context.Context) (bool, error) {
	info, err := u.client.Core.StatObject(ctx, u.client.Bucket, u.Key, minio.StatObjectOptions{})
	return err == nil && info.Size == u.read, err
}
