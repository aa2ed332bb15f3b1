package s3

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/objectguard"
)

// A multipart upload is a set of hidden objects in its instance, so any agent can continue
// it. The record is empty and holds the key and the metadata of the future object.
const (
	recordPrefix = "s3/uploads/" // + ID
	partPrefix   = "s3/parts/"   // + ID + "/" + the part's number in five digits

	// uploadTTL is how long an upload may take. Then its record and its parts expire.
	uploadTTL = 24 * time.Hour
	// maxParts and minPartSize are S3's limits. The last part may be smaller.
	maxParts    = 10_000
	minPartSize = 5 << 20
	// cleanupTimeout limits the deletion of parts. Parts that remain will expire.
	cleanupTimeout = 2 * time.Minute
)

// uploadID is the upload's start in Unix nanoseconds and 12 random bytes, in hexadecimal.
// IDs thus sort by age, which is the order of ListMultipartUploads.
type uploadID string

const uploadIDLength = 40

func newUploadID() uploadID {
	var random [12]byte
	rand.Read(random[:])
	return uploadID(fmt.Sprintf("%016x%x", time.Now().UnixNano(), random))
}

func (id uploadID) valid() bool {
	_, err := hex.DecodeString(string(id))
	return err == nil && len(id) == uploadIDLength
}

func (id uploadID) recordKey() objects.Key { return objects.Key(recordPrefix + id) }

func (id uploadID) partsPrefix() string { return partPrefix + string(id) + "/" }

func (id uploadID) partKey(number int) objects.Key {
	return objects.Key(fmt.Sprintf("%s%05d", id.partsPrefix(), number))
}

// partNumber is the inverse of partKey.
func partNumber(key objects.Key) int {
	n, _ := strconv.Atoi(path.Base(string(key)))
	return n
}

func (c *call) uploadID() uploadID { return uploadID(c.query.Get("uploadId")) }

// record returns the record of the request's upload.
func (c *call) record() (objects.Info, error) {
	if id := c.uploadID(); id.valid() {
		record, err := c.store.Hidden().Stat(c.ctx, id.recordKey())
		if err != nil && !isMissing(err) || record.User[metaKey] == string(c.key) {
			return record, err
		}
	}
	return objects.Info{}, noSuchUpload.errorf("there is no such upload of this key: it was completed or aborted, or is older than %d hours", uploadTTL/time.Hour)
}

func (c *call) createUpload() error {
	opts, err := metadataOf(c.r.Header)
	if err != nil {
		return err
	}
	// Ask the store about the key now, or its refusal would come after the last part.
	if _, err := c.store.Stat(c.ctx, c.key); errors.Is(err, wire.ErrInvalidArgument) || errors.Is(err, wire.ErrUnavailable) {
		return err
	}
	if err := c.cfg.Guard.CheckNotLinked(wire.FrameDBID(c.bucket), c.key); err != nil {
		return err
	}
	id := newUploadID()
	opts.User[metaKey], opts.TTL, opts.Size = string(c.key), uploadTTL, new(int64)
	if _, err := c.put(c.store.Hidden(), id.recordKey(), objectguard.FromReserved, bytes.NewReader(nil), opts); err != nil {
		return err
	}
	return c.respond("InitiateMultipartUploadResult", struct {
		Bucket   string
		Key      objects.Key
		UploadID uploadID `xml:"UploadId"`
	}{c.bucket, c.key, id})
}

// storePart calls put with the key and the lifetime of the request's part.
func (c *call) storePart(put func(objects.Key, objects.PutOptions) error) error {
	number, err := c.number("partNumber", 0)
	if err != nil || number < 1 || number > maxParts {
		return invalidArgument.errorf("partNumber must be a number from 1 to %d", maxParts)
	}
	record, err := c.record()
	if err != nil {
		return err
	}
	key := c.uploadID().partKey(number)
	// The extra skew keeps the part until its record is gone, whatever the agent's clock says.
	if err := put(key, objects.PutOptions{TTL: max(time.Until(record.Expires), 0) + maxSkew}); err != nil {
		return err
	}
	_, err = c.record()
	if e := toAPIError(err); e != nil && e.Code == noSuchUpload.name { // aborted during the transfer
		c.store.Hidden().Delete(c.ctx, key, objects.Condition{}) // otherwise it expires
	}
	return err
}

func (c *call) uploadPart() error {
	return c.storePart(func(key objects.Key, opts objects.PutOptions) error {
		return c.storeBody(c.store.Hidden(), key, opts, func(size int64) error { return c.checkPartSize(key, size) })
	})
}

func (c *call) uploadPartCopy() error {
	bucket, original, err := parseCopySource(c.r.Header.Get(copySource))
	if err != nil {
		return err
	}
	part, err := parseCopyRange(c.r.Header.Get(copySource + "-Range"))
	if err != nil {
		return err
	}
	reader, err := c.openOriginal(bucket, original, part)
	if err != nil {
		return err
	}
	defer reader.Close()
	_, length := reader.Section()
	if part != nil && length != part.Length {
		return outsideObject(reader.Info().Size)
	}
	return c.respondSlowly("CopyPartResult", func() (any, error) {
		var info objects.Info
		err := c.storePart(func(key objects.Key, opts objects.PutOptions) (err error) {
			if err := c.checkPartSize(key, length); err != nil {
				return err
			}

			digest := md5.New()
			opts.Size = &length
			opts.UserAtEnd = func(sum objects.Sum) map[string]string {
				return digests{etag: hex.EncodeToString(digest.Sum(nil))}.entries(sum)
			}
			info, err = c.put(c.store.Hidden(), key, objectguard.FromReserved, io.TeeReader(reader, digest), opts)
			return err
		})
		return copyResult{xmlTime(info.Modified), digestsOf(&info).quotedETag()}, err
	})
}

func (c *call) abortUpload() error {
	if _, err := c.record(); err != nil {
		return err
	}
	if err := c.removeUpload(); err != nil {
		return err
	}
	c.writeHeader(http.StatusNoContent)
	return nil
}

// removeUpload deletes the record, so that no more parts arrive, and then the parts. It
// continues if the client disconnects.
func (c *call) removeUpload() error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(c.ctx), cleanupTimeout)
	defer cancel()
	hidden, id := c.store.Hidden(), c.uploadID()
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelDeletes)
	remove := func(key objects.Key) error {
		if err := hidden.Delete(ctx, key, objects.Condition{}); !isMissing(err) {
			return err
		}
		return nil
	}
	err := remove(id.recordKey())
	if err == nil {
		err = eachObject(ctx, hidden, id.partsPrefix(), func(part *objects.Info) {
			group.Go(func() error { return remove(part.Key) })
		})
	}
	return cmp.Or(group.Wait(), err)
}

// eachObject calls f for the objects with a prefix, in the order of their keys.
func eachObject(ctx context.Context, store *objects.Store, prefix string, f func(*objects.Info)) error {
	for opts := (objects.ListOptions{Prefix: prefix}); ; {
		page, err := store.ListSorted(ctx, opts)
		if err != nil {
			return err
		}
		for i := range page.Objects {
			f(&page.Objects[i])
		}
		if opts.After = page.Next; page.Next == "" {
			return nil
		}
	}
}
