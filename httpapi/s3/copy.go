package s3

import (
	"cmp"
	"errors"
	"maps"
	"net/url"
	"strconv"
	"strings"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/objectguard"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

const copySource = "X-Amz-Copy-Source"

type copyResult struct {
	LastModified string
	ETag         string
}

// copyObject streams an object through the agent. As in S3, the copy does not inherit the
// original's expiry.
func (c *call) copyObject() error {
	bucket, key, err := parseCopySource(c.r.Header.Get(copySource))
	if err != nil {
		return err
	}
	directive := c.r.Header.Get("X-Amz-Metadata-Directive")
	switch {
	case c.r.Header.Get(copySource+"-Range") != "":
		return invalidArgument.errorf("CopyObject copies a whole object: use UploadPartCopy for x-amz-copy-source-range")
	case directive == "REPLACE":
	case directive != "" && directive != "COPY":
		return invalidArgument.errorf("x-amz-metadata-directive must be COPY or REPLACE")
	case bucket == c.bucket && key == c.key:
		return invalidRequest.errorf("an object can be copied onto itself only with x-amz-metadata-directive: REPLACE")
	}
	opts, err := metadataOf(c.r.Header)
	if err != nil {
		return err
	}
	if opts.Condition, err = c.writeCondition(); err != nil {
		return err
	}
	reader, err := c.openOriginal(bucket, key, nil)
	if err != nil {
		return err
	}
	defer reader.Close()
	original := reader.Info()
	if err := c.checkSize(original.Size); err != nil {
		return err
	}
	opts.Size = &original.Size
	if !original.Linked { // a stamp says nothing about the bytes
		opts.Checksum = &original.Sum
		maps.Copy(opts.User, digestsOf(&original).entries(original.Sum))
	}
	if directive != "REPLACE" {
		opts.ContentType, opts.User = original.ContentType, original.User
	}
	return c.respondSlowly("CopyObjectResult", func() (any, error) {
		info, err := c.storeCopy(bucket, reader, opts)
		return copyResult{xmlTime(info.Modified), digestsOf(&info).quotedETag()}, err
	})
}

// storeCopy writes no bytes for a copy onto its own key, if the bucket can link them.
func (c *call) storeCopy(bucket string, reader *objects.Reader, opts objects.PutOptions) (objects.Info, error) {
	if original := reader.Info(); bucket == c.bucket && original.Key == c.key {
		info, err := c.cfg.Buckets.Relink(c.ctx, wire.FrameDBID(bucket), original, opts, func(int64) {})
		if !errors.Is(err, bodies.ErrNotRelinked) {
			return info, err
		}
	}
	return c.put(c.store, c.key, objectguard.FromReserved, reader, opts)
}

// openOriginal opens the object to copy, checks its conditions and reserves the memory for
// the copy.
func (c *call) openOriginal(bucket string, key objects.Key, part *objects.Range) (*objects.Reader, error) {
	store, err := c.openBucket(bucket)
	if err := cmp.Or(err, c.allowKey(key)); err != nil {
		return nil, about(err, bucket, key)
	}
	if err := c.reserve(c.copyMemory(-1)); err != nil {
		return nil, err
	}
	reader, err := store.Get(c.ctx, key, objects.GetOptions{Range: part})
	if err != nil {
		return nil, about(err, bucket, key)
	}
	info := reader.Info()
	notModified, err := checkRead(c.r.Header, copySource+"-", &info)
	if notModified {
		err = preconditionFailed.errorf("the object to copy has not changed")
	}
	if err == nil {
		err = c.reserve(c.copyMemory(info.Size))
	}
	if err != nil {
		reader.Close()
		return nil, err
	}
	return reader, nil
}

// parseCopySource parses [/]<bucket>/<key>[?versionId=null], which is encoded like the
// value of a query parameter: "+" is a space.
func parseCopySource(header string) (bucket string, key objects.Key, err error) {
	escaped, version, _ := strings.Cut(header, "?versionId=")
	path, err := url.QueryUnescape(escaped)
	bucket, name, _ := strings.Cut(strings.TrimPrefix(path, "/"), "/")
	if err != nil || bucket == "" || name == "" {
		return "", "", invalidArgument.errorf("x-amz-copy-source is %.80q: give <bucket>/<percent-encoded key>", header)
	}
	if err := checkVersion(version); err != nil {
		return "", "", err
	}
	return bucket, objects.Key(name), checkKey(objects.Key(name))
}

// parseCopyRange parses bytes=<first>-<last>. It returns nil for an empty header.
func parseCopyRange(header string) (*objects.Range, error) {
	if header == "" {
		return nil, nil
	}
	bounds, isBytes := strings.CutPrefix(header, "bytes=")
	from, to, _ := strings.Cut(bounds, "-")
	first, firstErr := strconv.ParseUint(from, 10, 62)
	last, lastErr := strconv.ParseUint(to, 10, 62)
	if !isBytes || firstErr != nil || lastErr != nil || last < first {
		return nil, invalidArgument.errorf("x-amz-copy-source-range is %.80q: give bytes=<first>-<last>", header)
	}
	return &objects.Range{Offset: int64(first), Length: int64(last-first) + 1}, nil
}
