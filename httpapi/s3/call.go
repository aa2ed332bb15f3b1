package s3

import (
	"cmp"
	"context"
	"encoding/xml"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/httpapi/web/traffic"
)

const (
	// responseTimeout limits the writing of a response other than an object.
	responseTimeout = time.Minute
	// keepAliveInterval is how often a slow call sends a space. Clients give up after 30 s or
	// more of silence.
	keepAliveInterval = 5 * time.Second

	namespace = "http://s3.amazonaws.com/doc/2006-03-01/"
)

// call is one request and its response.
type call struct {
	cfg *Config
	// completions joins the concurrent attempts to complete one upload.
	completions *singleflight.Group
	ctx         context.Context
	w           http.ResponseWriter
	r           *http.Request
	query       url.Values

	op         *operation // nil if the call is not supported
	caller     web.Caller // zero until the request is authenticated
	signatures *chain     // nil without tokens
	bucket     string
	// bucketInHost is true if the bucket stands in the host name instead of the path.
	bucketInHost bool
	key          objects.Key
	store        *objects.Store
	series       *traffic.Series // nil unless the call is supported and names a bucket

	memory  reservation // nil until the first reserve
	status  int         // 0 until the response has begun
	waiting bool        // the response has begun with spaces, and its document is still to come
	deleted []string    // for the audit log
	// rules are the changes of expiry rules that the call asks for, for the audit log.
	rules wire.ExpiryRules
	// addsBucket is true if the call asks for a bucket that does not exist, which the audit log records.
	addsBucket bool
}

// payload returns the request's body.
func (c *call) payload() (*payload, error) {
	// net/http sends no 100 Continue for an empty body, which confuses some versions of botocore.
	if c.r.ContentLength == 0 && strings.EqualFold(c.r.Header.Get("Expect"), "100-continue") {
		c.w.WriteHeader(http.StatusContinue)
	}
	return newPayload(web.NewUpload(c.w, c.r).CountIn(c.series), c.r.ContentLength, c.r.Header, c.signatures)
}

// document reads and parses the request's XML body.
func (c *call) document(root, item string, maxItems int) (*document, error) {
	body, err := c.payload()
	if err != nil {
		return nil, err
	}
	tooLong := messageTooLong.errorf("an XML body has at most %d bytes", maxDocument)
	if body.size > maxDocument {
		return nil, tooLong
	}
	if err := c.reserve(documentMemory(body.size)); err != nil {
		return nil, err
	}
	data, err := io.ReadAll(io.LimitReader(body, maxDocument+1))
	if err != nil {
		return nil, err
	}
	if len(data) > maxDocument {
		return nil, tooLong
	}
	return parseDocument(data, root, item, maxItems)
}

func (c *call) writeHeader(status int) {
	c.extendDeadline() // a long upload may have passed it
	c.status = status
	c.w.WriteHeader(status)
}

func (c *call) extendDeadline() {
	http.NewResponseController(c.w).SetWriteDeadline(time.Now().Add(responseTimeout))
}

// send streams an object. begin runs before the first bytes, so damage that is found
// earlier gets an error status. Damage that is found later closes the connection before
// Content-Length is reached.
func (c *call) send(r *objects.Reader, begin func()) error {
	_, err := r.WriteTo(web.NewSender(c.w, begin).CountIn(c.series))
	if err == nil && c.status == 0 {
		begin()
	}
	return err
}

// respond sends result as an XML document with this root.
func (c *call) respond(root string, result any) error {
	return c.writeDocument(http.StatusOK, xml.Name{Space: namespace, Local: root}, result)
}

func (c *call) writeDocument(status int, root xml.Name, content any) error {
	var body strings.Builder
	if !c.waiting {
		body.WriteString(xml.Header)
	}
	if err := xml.NewEncoder(&body).EncodeElement(content, xml.StartElement{Name: root}); err != nil {
		return err
	}
	if c.waiting {
		c.extendDeadline()
		c.status, c.waiting = status, false
	} else {
		c.w.Header().Set("Content-Type", "application/xml")
		c.w.Header().Set("Content-Length", strconv.Itoa(body.Len()))
		c.writeHeader(status)
	}
	io.WriteString(c.w, body.String()) // fails only if the client has gone
	return nil
}

// respondSlowly sends the result of work, which must not use the response. If work takes
// long, the response begins with status 200 and spaces, and an error follows in its body.
// S3 does the same, so clients expect it.
func (c *call) respondSlowly(root string, work func() (any, error)) error {
	result, err := func() (any, error) {
		finished, stopped := make(chan struct{}), make(chan struct{})
		go func() {
			defer close(stopped)
			c.keepAlive(finished)
		}()
		defer func() { close(finished); <-stopped }()
		return work()
	}()
	if err != nil {
		return err
	}
	return c.respond(root, result)
}

func (c *call) keepAlive(finished <-chan struct{}) {
	ticker := time.NewTicker(keepAliveInterval)
	defer ticker.Stop()
	for {
		select {
		case <-finished:
			return
		case <-ticker.C:
		}
		if !c.waiting {
			c.w.Header().Set("Content-Type", "application/xml")
			c.writeHeader(http.StatusOK)
			io.WriteString(c.w, xml.Header) // nothing may precede it
			c.waiting = true
		}
		c.extendDeadline()
		io.WriteString(c.w, " ")
		http.NewResponseController(c.w).Flush()
	}
}

// explain returns err in S3's terms. The text of an error without a code goes only to the log.
func (c *call) explain(err error) *apiError {
	if e := toAPIError(err); e != nil {
		return e
	}
	if c.ctx.Err() == nil {
		c.cfg.Logger.Error("request failed", "method", c.r.Method, "path", c.r.URL.Path, "err", err)
	}
	return internalFault()
}

func internalFault() *apiError { return internalError.errorf("internal error: see the agent's log") }

// fail sends an error, unless an object is already on its way.
func (c *call) fail(e *apiError) {
	if c.status != 0 && !c.waiting {
		c.cfg.Logger.Debug("response was truncated", "path", c.r.URL.Path, "err", e)
		return
	}
	if c.waiting {
		e = e.afterSuccess()
	}
	if e.status == http.StatusServiceUnavailable {
		c.w.Header().Set("Retry-After", "1")
	}
	c.writeDocument(e.status, xml.Name{Local: "Error"}, c.detailed(*e))
}

// detailed adds the fields that S3 sends with an error, as far as the request shows them.
func (c *call) detailed(e apiError) apiError {
	e.Resource = web.Clip(escapePath(c.r.URL.Path))
	switch e.Code {
	case noSuchBucket.name:
		e.BucketName, e.Key = cmp.Or(e.BucketName, web.Clip(c.bucket)), ""
	case noSuchKey.name:
		e.Key = cmp.Or(e.Key, string(c.key))
	case noSuchUpload.name, invalidPart.name, invalidPartOrder.name:
		e.UploadID = web.Clip(string(c.uploadID()))
	case invalidRange.name:
		e.RangeRequested = web.Clip(cmp.Or(c.r.Header.Get(copySource+"-Range"), c.r.Header.Get("Range")))
	case keyTooLong.name:
		e.MaxSizeAllowed = objects.MaxKey
	case entityTooLarge.name:
		e.MaxSizeAllowed = c.cfg.Guard.MaxSize(wire.FrameDBID(c.bucket))
	case entityTooSmall.name:
		e.MinSizeAllowed = minPartSize
	case timeTooSkewed.name:
		e.ServerTime, e.MaxAllowedSkewMilliseconds = time.Now().UTC().Format(time.RFC3339), maxSkew.Milliseconds()
	}
	return e
}

// xmlTime formats a time as S3 does. An unknown time becomes the Unix epoch.
func xmlTime(t time.Time) string {
	return time.UnixMilli(max(t.UnixMilli(), 0)).UTC().Format("2006-01-02T15:04:05.000Z")
}
