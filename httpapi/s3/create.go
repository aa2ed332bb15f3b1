package s3

import (
	"encoding/xml"
	"errors"
	"io"
	"strings"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/httpapi/web"
)

const (
	// startTimeout limits the wait for a new bucket. Clients give up after 30 s or more of silence.
	startTimeout = 25 * time.Second
	// maxBucketConfiguration limits the body of CreateBucket, in bytes.
	maxBucketConfiguration = 16 << 10
)

// createBucket creates a bucket on this agent's node. It succeeds for an existing instance, because
// some clients create the bucket before each upload.
func (c *call) createBucket() error {
	id := wire.FrameDBID(c.bucket)

	_, err := c.openBucket(c.bucket)
	isNew := c.isFreeName(err)
	if isNew {
		err = c.addBucket(id)
	}
	if err != nil {
		return err
	}

	// The client's next call is a put, also if another client has just created the bucket.
	if err := c.cfg.Control.AwaitFirstStart(c.ctx, id, startTimeout); err != nil && isNew {
		return err
	}

	c.w.Header().Set("Location", "/"+escape(c.bucket))
	return nil
}

// isFreeName reports whether the error of openBucket means that neither an instance nor a set has the name.
func (c *call) isFreeName(err error) bool {
	e, ok := errors.AsType[*apiError](err)
	return ok && e.Code == noSuchBucket.name && control.RefuseAnySet(c.cfg.Store.View(), wire.FrameDBID(c.bucket)) == nil
}

func (c *call) addBucket(id wire.FrameDBID) error {
	c.addsBucket = true

	switch {
	case c.caller.Role < web.Admin:
		return accessDenied.errorf("there is no bucket %.80q: creating one needs the role %s, and %s", id, web.Admin, c.caller.Describe())
	case !c.caller.IsVouchedFor(c.r):
		return accessDenied.errorf("there is no bucket %.80q, and a caller on another machine needs an admin's token to create one: "+
			"sign with such a token, or run `framedb bucket create`", id)
	case strings.EqualFold(c.r.Header.Get("X-Amz-Bucket-Object-Lock-Enabled"), "true"):
		return notImplemented.errorf("FrameDB does not support object locks: create the bucket without them")
	}
	if err := id.Validate(); err != nil {
		return invalidBucketName.errorf("%s", wire.AsError(err).Message)
	}
	if err := c.checkBucketConfiguration(); err != nil {
		return err
	}

	err := c.cfg.Control.CreateDefaultBucket(c.ctx, id)
	switch wire.CodeOf(err) {
	case wire.CodeAlreadyExists:
		if _, missing := c.openBucket(c.bucket); missing == nil { // another request was faster
			return nil
		}
		return bucketAlreadyExists.errorf("%s", wire.AsError(err).Message)
	case wire.CodeNoLiveNode:
		return invalidRequest.errorf("%s", wire.AsError(err).Message)
	}
	return err
}

// checkBucketConfiguration accepts no body, or a configuration with any region. Another body is
// an object whose URL lacks the bucket or the key, and status 200 would claim that it is stored.
func (c *call) checkBucketConfiguration() error {
	body, err := c.payload()
	if err != nil {
		return err
	}
	data, err := io.ReadAll(io.LimitReader(body, maxBucketConfiguration+1))
	if err != nil || len(data) == 0 {
		return err
	}

	var configuration struct {
		XMLName xml.Name   `xml:"CreateBucketConfiguration"`
		Tags    []struct{} `xml:"Tags>Tag"`
	}
	if len(data) > maxBucketConfiguration || xml.Unmarshal(data, &configuration) != nil {
		return malformedXML.errorf("the body is not a CreateBucketConfiguration of at most %d bytes: to store an object, PUT /<bucket>/<key>",
			maxBucketConfiguration)
	}
	if len(configuration.Tags) > 0 {
		return notImplemented.errorf("FrameDB does not support tags: create the bucket without them")
	}
	return nil
}
