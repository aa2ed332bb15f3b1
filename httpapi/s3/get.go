package s3

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
)

func (c *call) headObject() error {
	info, err := c.store.Stat(c.ctx, c.key)
	if err != nil {
		return c.explainRead(err)
	}
	if done, err := c.checkConditions(&info); done || err != nil {
		return err
	}
	part, err := c.wantedRange()
	if err != nil {
		return err
	}
	offset, length := int64(0), info.Size
	if part != nil {
		if offset, length, err = part.Within(info.Size); err != nil {
			return c.refuseRange(info.Size)
		}
	}
	c.beginObject(&info, offset, length, part != nil)
	return nil
}

// explainRead fails the If-Match of a damaged object, as a write does. A client would retry a 500.
func (c *call) explainRead(err error) error {
	if list := c.r.Header.Get("If-Match"); list != "" && list != "*" && errors.Is(err, wire.ErrCorrupt) {
		return preconditionFailed.errorf("the object has no ETag: %s", wire.AsError(err).Message)
	}
	return err
}

// getObject evaluates the conditions after it has opened the object, so they apply to the
// version that it sends.
func (c *call) getObject() error {
	part, err := c.wantedRange()
	if err != nil {
		return err
	}
	var reader *objects.Reader // nil if the range is outside the object
	release, err := c.cfg.Memory.Download(c.ctx, func(isLean bool) (_ *objects.Reader, err error) {
		reader, err = c.store.Get(c.ctx, c.key, objects.GetOptions{Range: part, Lean: isLean})
		return reader, err
	})
	if err != nil && !errors.Is(err, wire.ErrRange) {
		return c.explainRead(err)
	}
	var info objects.Info
	if err == nil {
		defer release()
		info = reader.Info()
	} else if info, err = c.store.Stat(c.ctx, c.key); err != nil {
		return err
	}
	if done, err := c.checkConditions(&info); done || err != nil {
		return err
	}
	switch {
	case part != nil && !isSameVersion(c.r.Header.Get("If-Range"), &info):
		if reader != nil {
			release()
		}
		c.r.Header.Del("Range")
		return c.getObject()
	case reader == nil:
		return c.refuseRange(info.Size)
	}
	offset, length := reader.Section()
	return c.send(reader, func() { c.beginObject(&info, offset, length, part != nil) })
}

// wantedRange returns nil for the whole object. That is also part 1, because an object does not
// keep the parts of its upload. AWS's CRT reads an empty object this way.
func (c *call) wantedRange() (*objects.Range, error) {
	header := c.r.Header.Get("Range")
	switch {
	case !c.query.Has("partNumber"):
		return web.ParseRange(header)
	case header != "":
		return nil, invalidArgument.errorf("give either partNumber or Range")
	case c.query.Get("partNumber") != "1":
		return nil, notImplemented.errorf("FrameDB keeps an object as one part: give partNumber=1, or use Range")
	}
	return nil, nil
}

func (c *call) refuseRange(size int64) error {
	c.w.Header().Set("Content-Range", fmt.Sprintf("bytes */%d", size))
	return outsideObject(size)
}

// isSameVersion evaluates If-Range. A date never matches, because an object can change
// twice within a second.
func isSameVersion(ifRange string, info *objects.Info) bool {
	return ifRange == "" || ifRange == digestsOf(info).quotedETag()
}

// checkConditions evaluates the conditions of a read. It reports whether it has responded.
func (c *call) checkConditions(info *objects.Info) (done bool, err error) {
	notModified, err := checkRead(c.r.Header, "", info)
	if notModified {
		setValidators(c.w.Header(), info)
		web.KeepFromOtherOrigins(c.w.Header(), cmp.Or(c.query.Get("response-content-type"), info.ContentType))
		c.writeHeader(http.StatusNotModified)
	}
	return notModified, err
}

// beginObject sends the status and the headers of an object or a range of it.
func (c *call) beginObject(info *objects.Info, offset, length int64, partial bool) {
	h := c.w.Header()
	setMetadata(h, info)
	for parameter := range c.query {
		if header, ok := strings.CutPrefix(parameter, "response-"); ok {
			h.Set(header, c.query.Get(parameter))
		}
	}
	web.KeepFromOtherOrigins(h, h.Get("Content-Type"))
	if web.IsMedia(h.Get("Content-Type")) {
		h.Set("Content-Security-Policy", web.MediaPolicy)
	}
	h.Set("Content-Length", strconv.FormatInt(length, 10))
	if partial || (c.query.Has("partNumber") && length > 0) { // no range is empty
		h.Set("Content-Range", fmt.Sprintf("bytes %d-%d/%d", offset, offset+length-1, info.Size))
		c.writeHeader(http.StatusPartialContent)
		return
	}
	if c.r.Header.Get("X-Amz-Checksum-Mode") == "ENABLED" {
		digestsOf(info).checksum.setHeader(h)
	}
	c.writeHeader(http.StatusOK)
}

// getObjectTagging returns no tags. The AWS CLI asks for them before it copies a large object.
func (c *call) getObjectTagging() error {
	if _, err := c.store.Stat(c.ctx, c.key); err != nil {
		return err
	}
	return c.respond("Tagging", struct{ TagSet struct{} }{})
}
