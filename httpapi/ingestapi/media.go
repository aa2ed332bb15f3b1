package ingestapi

import (
	"bytes"
	"io"
	"mime"
	"strings"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
)

// ingestRequest is a parsed ingestion request.
type ingestRequest struct {
	source  wire.SourceID
	level   ingest.Level
	media   string            // the body's media type; empty until it is detected
	options map[string]string // the parameters of the media type
	start   []byte            // the bytes that detection read from the body
	body    io.Reader
	id      wire.RequestID
	count   *int64
	ttl     time.Duration
	key     wire.FrameKey
	size    string
	time    time.Time
	format  string
	meta    string
}

// newFrame returns a frame with the fields that the request sets for all its frames.
func (in *ingestRequest) newFrame() ingest.Frame {
	return ingest.Frame{Count: in.count, TTL: in.ttl, Time: in.time, Format: in.format, Meta: in.meta}
}

// parseIngestRequest parses the path, query and headers.
func parseIngestRequest(c *gin.Context) (in ingestRequest, err error) {
	if in.source, err = web.PathName[wire.SourceID](c, "source"); err != nil {
		return in, err
	}
	q, err := web.QueryOf(c)
	if err != nil {
		return in, err
	}
	if in.level, err = ingest.ParseLevel(q.Get("ack")); err != nil {
		return in, wire.InField("ack", err)
	}
	spool, err := web.ParseFlag(q, "spool")
	if err != nil {
		return in, err
	}
	in.level.NoSpool = q.Has("spool") && !spool
	if in.id, err = web.RequestID(c); err != nil {
		return in, err
	}
	if q.Get("count") != "" {
		n, err := web.ParseUint(q, "count", 0, 0, ingest.MaxCount)
		if err != nil {
			return in, err
		}
		count := int64(n)
		in.count = &count
	}
	ttl, err := web.ParseUint(q, "ttl_ms", 0, 0, uint64(ingest.MaxTTL.Milliseconds()))
	if err != nil {
		return in, err
	}
	in.ttl = time.Duration(ttl) * time.Millisecond
	if text := q.Get("frame"); text != "" {
		var isFrame bool
		if in.key, isFrame = wire.ParseFrame(text); !isFrame {
			return in, wire.InField("frame", wire.Errorf(wire.CodeInvalidArgument, "%q is not a frame key: give <source>?<updates>?<restarts>__<n>, percent-encoded", web.Clip(text)))
		}
		if in.key.Source() != in.source {
			return in, wire.InField("frame", web.NotOf(in.key, in.source))
		}
	}
	if in.size = q.Get("size"); in.size != "" && !wire.IsSize(in.size) {
		return in, badSize("size", in.size)
	}
	if in.time, err = ingest.ParseTime(q.Get("time")); err != nil {
		return in, err
	}
	in.format, in.meta = q.Get("format"), c.GetHeader(wire.HeaderFrameMeta)
	return in, in.readMedia(c.GetHeader("Content-Type"))
}

func badSize(field, size string) error {
	return wire.InField(field, wire.Errorf(wire.CodeInvalidArgument, "%q is not a size: give <width>x<height>", web.Clip(size)))
}

// bodyKind classifies a request body.
type bodyKind int

const (
	unsupportedBody bodyKind = iota
	oneFrame
	batchOfFrames
	streamOfFrames
	streamOfPictures
)

const contentMJPEG = "video/x-motion-jpeg"

func (in *ingestRequest) kind() bodyKind {
	switch in.media {
	case wire.ContentFrames:
		return streamOfFrames
	case "multipart/x-mixed-replace":
		return streamOfPictures
	case "multipart/form-data", "multipart/mixed":
		return batchOfFrames
	case web.ContentRaw:
		return oneFrame
	}
	if strings.HasPrefix(in.media, "image/") {
		return oneFrame
	}
	if strings.HasPrefix(in.media, "video/") { // MJPEG has many media types; the scanner reports other formats
		return streamOfPictures
	}
	return unsupportedBody
}

// readMedia parses the Content-Type. If it is missing or curl's default, the type is
// detected from the body later.
func (in *ingestRequest) readMedia(text string) (err error) {
	const field = "Content-Type"
	if text == "" {
		return nil
	}
	if in.media, in.options, err = mime.ParseMediaType(text); err != nil && in.media == "" {
		return wire.InField(field, wire.Errorf(wire.CodeInvalidArgument, "%q cannot be read: %v", web.Clip(text), err))
	}
	if in.media == "application/x-www-form-urlencoded" {
		in.media = ""
		return nil
	}
	if in.namesOneFrame() && !in.declaresSeveralFrames() {
		in.media = web.ContentRaw
	}
	if in.kind() == unsupportedBody {
		return wire.InField(field, wire.Errorf(wire.CodeInvalidArgument,
			"%q is not supported: give image/*, application/octet-stream, multipart/form-data, multipart/mixed, %s, multipart/x-mixed-replace or %s, or none. To store other data, give the parameter size",
			web.Clip(in.media), wire.ContentFrames, contentMJPEG))
	}
	return in.checkParameters()
}

// namesOneFrame reports whether the query makes the body one frame, whatever its bytes.
func (in *ingestRequest) namesOneFrame() bool {
	return in.size != "" || in.key != (wire.FrameKey{})
}

// declaresSeveralFrames reports whether the media type rules out a single frame. Other videos
// than MJPEG do not, because they can only be stored whole.
func (in *ingestRequest) declaresSeveralFrames() bool {
	if strings.HasPrefix(in.media, "video/") {
		return strings.Contains(in.media, "jpeg") || strings.Contains(in.media, "jpg")
	}
	return in.kind() != oneFrame && in.kind() != unsupportedBody
}

// checkParameters refuses parameters that do not apply to this kind of body.
func (in *ingestRequest) checkParameters() error {
	kind := in.kind()
	single, stream := kind == oneFrame, kind == streamOfFrames || kind == streamOfPictures
	for _, rule := range []struct {
		name           string
		given, allowed bool
		remedy         string
	}{
		{"frame", in.key != (wire.FrameKey{}), single, "name frames in the body"},
		{"size", in.size != "", single, "name sizes in the body"},
		{"count", in.count != nil, !stream, "set it in each frame's head, or in the source's ingestion"},
		{"ttl_ms", in.ttl != 0, !stream, "set it in each frame's head, or in the source's ingestion"},
		{"time", !in.time.IsZero(), !stream, "set it in each frame's head"},
		{"format", in.format != "", !stream, "set it in each frame's head"},
		{wire.HeaderFrameMeta, in.meta != "", !stream, "set meta in each frame's head"},
		{wire.HeaderRequestID, in.id != "", !stream, "give each frame of a stream an id of its own"},
	} {
		if rule.given && !rule.allowed {
			return wire.InField(rule.name, wire.Errorf(wire.CodeInvalidArgument, "not allowed with %s: %s", in.media, rule.remedy))
		}
	}
	return nil
}

// detect derives the media type from the start of the body. A body of unknown
// length is a stream, unless the request has parameters of a single frame.
func (in *ingestRequest) detect(length int64) error {
	if in.namesOneFrame() {
		in.media = web.ContentRaw
		return nil
	}

	start := make([]byte, 512)
	n, err := io.ReadFull(in.body, start)
	if err != nil && err != io.EOF && err != io.ErrUnexpectedEOF {
		return err
	}
	start = start[:n]
	in.start, in.body = start, io.MultiReader(bytes.NewReader(start), in.body)
	single := in.count != nil || in.ttl != 0 || in.id != "" || !in.time.IsZero() || in.format != "" || in.meta != ""
	boundary, parts := isParts(start)
	switch {
	case parts && bytes.Contains(bytes.ToLower(start), []byte("content-disposition")):
		in.media, in.options = "multipart/form-data", map[string]string{"boundary": boundary}
	case ingest.IsStream(start):
		in.media = wire.ContentFrames
	case parts || bytes.HasPrefix(bytes.ToLower(start), []byte("content-")), !single && (length < 0 || length > wire.MaxFrame):
		in.media = contentMJPEG
	default:
		in.media = web.ContentRaw
	}
	return in.checkParameters()
}
