package objectapi

import (
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/lib/units"
)

// badHeader returns a validation error for a header.
func badHeader(name, format string, args ...any) error {
	return wire.InField(name, wire.Errorf(wire.CodeInvalidArgument, format, args...))
}

// oneHeader returns a header that must not be repeated.
func oneHeader(h http.Header, name string) (string, error) {
	if len(h[name]) > 1 {
		return "", badHeader(name, "appears twice: give it once")
	}
	return h.Get(name), nil
}

// putOptions parses the headers of an upload.
func putOptions(r *http.Request) (opts objects.PutOptions, err error) {
	if r.Header["Content-Range"] != nil {
		return opts, badHeader("Content-Range", "a part of an object cannot be replaced: send the whole object")
	}
	if opts.Condition, err = conditionOf(r); err != nil {
		return opts, err
	}
	if opts.Size, err = uploadSize(r); err != nil {
		return opts, err
	}
	sum, err := oneHeader(r.Header, wire.HeaderChecksum)
	if err != nil {
		return opts, err
	}
	if sum != "" {
		if opts.Checksum, err = checksumOf(sum); err != nil {
			return opts, err
		}
	}
	if opts.ContentType, err = oneHeader(r.Header, "Content-Type"); err != nil {
		return opts, err
	}
	if opts.TTL, err = objectTTL(r.Header); err != nil {
		return opts, err
	}
	if opts.User, err = metaOf(r.Header); err != nil {
		return opts, err
	}
	if encoding := strings.Join(r.Header["Content-Encoding"], ", "); encoding != "" && !strings.EqualFold(encoding, "identity") {
		if opts.User == nil {
			opts.User = map[string]string{}
		}
		opts.User[wire.MetaContentEncoding] = encoding
	}
	return opts, nil
}

// uploadSize returns nil if the request does not announce its length.
func uploadSize(r *http.Request) (*int64, error) {
	if r.ContentLength >= 0 {
		return &r.ContentLength, nil
	}

	text, err := oneHeader(r.Header, wire.HeaderSize)
	if err != nil || text == "" {
		return nil, err
	}

	size, err := strconv.ParseInt(text, 10, 64)
	if err != nil || size < 0 {
		return nil, badHeader(wire.HeaderSize, "is not a number of bytes: give the length of the body, or leave it out")
	}
	return &size, nil
}

func checksumOf(s string) (*objects.Sum, error) {
	sum, err := objects.ParseSum(strings.TrimSpace(s))
	if err != nil {
		return nil, wire.InField(wire.HeaderChecksum, wire.Errorf(wire.CodeInvalidArgument, "%q is not an xxh3-128 checksum: give 32 hexadecimal digits", web.Clip(s)))
	}
	return &sum, nil
}

// objectTTL parses HeaderTTL as a duration or as whole seconds. It returns 0 if the header
// is absent.
func objectTTL(h http.Header) (time.Duration, error) {
	s, err := oneHeader(h, wire.HeaderTTL)
	if s == "" || err != nil {
		return 0, err
	}
	d, err := units.ParseDurationOrSeconds(s)
	if err != nil || d < time.Millisecond {
		return 0, badHeader(wire.HeaderTTL, "%q is not a valid TTL: give a duration such as 90s or 24h, or whole seconds, at least 1ms", web.Clip(s))
	}
	return d, nil
}

// metaOf collects the user-defined metadata from the headers.
func metaOf(h http.Header) (map[string]string, error) {
	var user map[string]string
	for name := range h {
		short, own := strings.CutPrefix(name, wire.HeaderMetaPrefix)
		if !own {
			continue
		}
		value, err := oneHeader(h, name)
		if err != nil {
			return nil, err
		}
		if user == nil {
			user = map[string]string{}
		}
		user[strings.ToLower(short)] = value
	}
	return user, nil
}

// conditionOf reads the preconditions of a write.
func conditionOf(r *http.Request) (cond objects.Condition, err error) {
	if r.Header["If-Unmodified-Since"] != nil {
		return cond, badHeader("If-Unmodified-Since", "is not supported: use If-Match with the object's ETag")
	}
	ifNoneMatch, err := etagsOf(r.Header, "If-None-Match")
	if err != nil {
		return cond, err
	}
	if ifNoneMatch != nil && !ifNoneMatch.any {
		return cond, badHeader("If-None-Match", "a write supports only *, which requires that the object does not exist")
	}
	match, err := etagsOf(r.Header, "If-Match")
	if err != nil {
		return cond, err
	}
	cond.IfAbsent = ifNoneMatch != nil
	if match == nil {
		return cond, nil
	}
	cond.IfPresent, cond.IfMatch = match.any, match.strong
	if !match.any && len(match.strong) == 0 {
		return cond, noMatch() // none of the tags is a valid checksum
	}
	if cond.IfAbsent {
		return cond, badHeader("If-Match", "cannot be combined with If-None-Match: give one of them")
	}
	return cond, nil
}

// deleteConditionOf reads the preconditions of a delete.
func deleteConditionOf(r *http.Request) (objects.Condition, error) {
	cond, err := conditionOf(r)
	if err == nil && cond.IfAbsent {
		err = badHeader("If-None-Match", "cannot be used with DELETE: leave it out")
	}
	return cond, err
}

// getRequest holds the options of a GET or HEAD.
type getRequest struct {
	objects.GetOptions
	// neverMatches is true if no tag in If-Match is a valid checksum.
	neverMatches bool
	ifNoneMatch  *etags // If-None-Match
	ifRange      *etags
}

func getOptions(r *http.Request) (req getRequest, err error) {
	if r.Header["If-Unmodified-Since"] != nil {
		return req, badHeader("If-Unmodified-Since", "is not supported: use If-Match with the object's ETag")
	}
	match, err := etagsOf(r.Header, "If-Match")
	if err != nil {
		return req, err
	}
	if match != nil && !match.any {
		req.IfMatch, req.neverMatches = match.strong, len(match.strong) == 0
	}
	if req.ifNoneMatch, err = etagsOf(r.Header, "If-None-Match"); err != nil {
		return req, err
	}
	if r.Method == http.MethodHead {
		return req, nil // a range is for GET only
	}
	if req.Range, err = web.ParseRange(r.Header.Get("Range")); err != nil {
		return req, err
	}
	if since := r.Header.Get("If-Range"); since != "" && req.Range != nil {
		if req.ifRange, err = etagsOf(r.Header, "If-Range"); err != nil {
			req.ifRange, err = &etags{}, nil // a date never matches, so send the whole object
		}
	}
	return req, err
}

// copySource validates a copy request and locates the object that HeaderCopySource names.
func (s *Service) copySource(r *http.Request, scope *web.Scope) (objectRef, error) {
	for name := range r.Header {
		if name == wire.HeaderTTL || name == wire.HeaderChecksum || strings.HasPrefix(name, wire.HeaderMetaPrefix) {
			return objectRef{}, badHeader(name, "a copy keeps the bytes, the metadata and the expiry of its source: leave it out")
		}
	}
	if r.ContentLength != 0 {
		return objectRef{}, wire.Errorf(wire.CodeMalformed, "a copy has no body: leave out the body, or %s", wire.HeaderCopySource)
	}
	text, err := oneHeader(r.Header, wire.HeaderCopySource)
	if err != nil {
		return objectRef{}, err
	}
	id, escaped, _ := strings.Cut(text, "/")
	key, err := url.PathUnescape(escaped)
	if err == nil {
		err = web.FirstError(wire.FrameDBID(id).Validate(), objects.Key(key).Validate())
	}
	if err != nil {
		return objectRef{}, badHeader(wire.HeaderCopySource, "%q is not <framedb_id>/<percent-encoded key>: %v", web.Clip(text), err)
	}
	if err := web.FirstError(scope.Instance(wire.FrameDBID(id)), scope.Key(objects.Key(key))); err != nil {
		return objectRef{}, wire.InField(wire.HeaderCopySource, err)
	}
	return objectRef{wire.FrameDBID(id), s.cfg.Objects.Store(wire.FrameDBID(id)), objects.Key(key)}, nil
}

// objectHeaders sets an object's response headers. The headers stop browsers from running
// scripts in the object, because such scripts would have the agent's origin.
func objectHeaders(h http.Header, info *objects.Info) {
	h.Set("ETag", info.Sum.ETag())
	h.Set(wire.HeaderChecksum, info.Sum.String())
	h.Set("Accept-Ranges", "bytes")
	h.Set("Cache-Control", "no-cache") // the object may change at any time; revalidate with the ETag
	h.Set("Content-Security-Policy", "default-src 'none'; sandbox")
	if web.IsMedia(info.ContentType) {
		h.Set("Content-Security-Policy", web.MediaPolicy)
	}
	web.KeepFromOtherOrigins(h, info.ContentType)
	h["Content-Type"] = nil // disables content sniffing
	if info.ContentType != "" {
		h.Set("Content-Type", info.ContentType)
	} else {
		h.Set("Content-Disposition", "attachment") // or a browser would show a video as text
	}
	if encoding := info.User[wire.MetaContentEncoding]; encoding != "" {
		h.Set("Content-Encoding", encoding)
	}
	for name, value := range info.User {
		h.Set(wire.HeaderMetaPrefix+name, value)
	}
	if info.Foreign {
		h.Set(wire.HeaderForeign, "true")
	}
	if info.Linked {
		h.Set(wire.HeaderLinked, "true")
	}
	if !info.Modified.IsZero() {
		h.Set("Last-Modified", info.Modified.UTC().Format(http.TimeFormat))
	}
	for name, at := range map[string]time.Time{wire.HeaderCreated: info.Created, wire.HeaderModified: info.Modified, wire.HeaderExpires: info.Expires} {
		if !at.IsZero() {
			h.Set(name, at.UTC().Format(wire.TimeFormat))
		}
	}
}

// notModified answers with 304, after objectHeaders. A browser applies the policy of that answer to
// its cached copy, which may have an earlier type. So the cached policy is never loosened.
func notModified(c *gin.Context) (web.Reply, error) {
	if h := c.Writer.Header(); h.Get("Content-Security-Policy") == web.MediaPolicy {
		h.Del("Content-Security-Policy")
	}
	return web.EmptyReply(c, http.StatusNotModified)
}

// trailerChecksum returns the checksum from the trailer, or nil. Proxies may drop trailers.
func trailerChecksum(r *http.Request) (*objects.Sum, error) {
	text := r.Trailer.Get(wire.HeaderChecksum)
	if text == "" {
		return nil, nil
	}
	return checksumOf(text)
}
