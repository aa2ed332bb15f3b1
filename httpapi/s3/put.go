package s3

import (
	"github.com/framedb/framedb/client/objects"
)

func (c *call) putObject() error {
	opts, err := metadataOf(c.r.Header)
	if err != nil {
		return err
	}
	if opts.Condition, err = c.writeCondition(); err != nil {
		return err
	}
	return c.storeBody(c.store, c.key, opts, c.checkSize)
}

func (c *call) writeCondition() (objects.Condition, error) {
	return writeCondition(c.ctx, c.store, c.key, c.r.Header.Get("If-Match"), c.r.Header.Get("If-None-Match"))
}

// storeBody stores the request's body with its digests, and sets them in the response. checkSize may
// refuse the body before it is read, and gets -1 if the size is unknown.
func (c *call) storeBody(store *objects.Store, key objects.Key, opts objects.PutOptions, checkSize func(int64) error) error {
	if c.r.ContentLength == 0 && c.r.Header.Get("Content-Length") == "" {
		return missingContentLength.errorf("the request has no body: send Content-Length, which is 0 for an empty object")
	}
	body, err := c.payload()
	if err != nil {
		return err
	}
	if err := checkSize(body.size); err != nil {
		return err
	}
	if body.size >= 0 {
		opts.Size = &body.size
	}
	if err := c.reserve(c.uploadMemory(body.size)); err != nil {
		return err
	}
	var d digests
	opts.UserAtEnd = func(sum objects.Sum) map[string]string {
		d = digests{etag: body.etag(), checksum: body.checksum}
		return d.entries(sum)
	}
	if _, err := c.put(store, key, body, opts); err != nil {
		return err
	}
	c.w.Header()["ETag"] = []string{d.quotedETag()}
	d.checksum.setHeader(c.w.Header())
	return nil
}
