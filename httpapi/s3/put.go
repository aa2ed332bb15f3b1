package s3

import (
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/httpapi/objectguard"
)

func (c *call) putObject() error {
	opts, err := metadataOf(c.r.Header)
	if err != nil {
		return err
	}
	if opts.Condition, err = c.writeCondition(); err != nil {
		return err
	}
	return c.storeBody(c.store, c.key, opts, nil)
}

func (c *call) writeCondition() (objects.Condition, error) {
	return writeCondition(c.ctx, c.store, c.key, c.r.Header.Get("If-Match"), c.r.Header.Get("If-None-Match"))
}

// storeBody stores the request's body with its digests, and sets them in the response. checkPart, if not nil,
// may refuse the body before it is read, and gets -1 if the size is unknown.
func (c *call) storeBody(store *objects.Store, key objects.Key, opts objects.PutOptions, checkPart func(int64) error) error {
	if c.r.ContentLength == 0 && c.r.Header.Get("Content-Length") == "" {
		return missingContentLength.errorf("the request has no body: send Content-Length, which is 0 for an empty object")
	}
	body, err := c.payload()
	if err != nil {
		return err
	}
	if checkPart != nil {
		if err := checkPart(body.size); err != nil {
			return err
		}
	}
	if body.size >= 0 {
		opts.Size = &body.size
	}
	var d digests
	opts.UserAtEnd = func(sum objects.Sum) map[string]string {
		d = digests{etag: body.etag(), checksum: body.checksum}
		return d.entries(sum)
	}
	if _, err := c.put(store, key, objectguard.FromBody, body, opts); err != nil {
		return err
	}
	c.w.Header()["ETag"] = []string{d.quotedETag()}
	d.checksum.setHeader(c.w.Header())
	return nil
}
