package groupapi

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
)

// boundary separates the parts of a frame stream. In an <img>, browsers show each part as
// the next picture.
const boundary = "framedb"

// maxCount bounds ?count=.
const maxCount = 1 << 30

// consumeStream streams frames over plain HTTP, for curl, browsers and simple programs.
func (s *Service) consumeStream(c *gin.Context) (web.Reply, error) {
	in, count, err := consumeQuery(c)
	if err := web.FirstError(err, web.ScopeOf(c).Consume(&in), s.checkRedeploy(&in, web.ScopeOf(c))); err != nil {
		return web.Reply{}, err
	}
	if in.Group != "" && s.cfg.Web.FromOtherSite(c.Request) {
		return web.Reply{}, wire.InField("group", wire.Errorf(wire.CodeForbidden, "only programs and pages of the agent's own origin may take the frames of a group: leave it out to watch the source"))
	}
	pictures, err := web.PicturesFor(c, s.cfg.JPEGs)
	if err != nil {
		return web.Reply{}, err
	}
	defer pictures.Close()
	done, err := s.cfg.Web.OpenStream()
	if err != nil {
		return web.Reply{}, err
	}
	defer done()
	ctx, cancel := context.WithCancel(c.Request.Context())
	defer cancel()
	defer context.AfterFunc(s.cfg.Stopping, cancel)()
	revoked := web.Revoked(c)
	defer context.AfterFunc(revoked, cancel)()
	out := &frameWriter{w: c.Writer, rc: http.NewResponseController(web.Unwrap(c.Writer)), count: count}
	err = s.cfg.Consumers.Each(ctx, in, count, func(f wire.ConsumedFrame, data []byte) error {
		data, err := pictures.Convert(&f, data)
		if err != nil {
			return err
		}
		if err := out.frame(f, data); err != nil || out.n == count {
			return err
		}
		// The socket's buffer would otherwise hold seconds of frames for a slow viewer.
		return web.AwaitSent(ctx, web.FrameGrace+time.Duration(len(data))*time.Second/web.FrameRate)
	})
	if out.n > 0 {
		return web.Reply{Written: true}, nil // the client sees the end of the stream
	}
	return web.Reply{}, web.FirstError(context.Cause(revoked), err, wire.Errorf(wire.CodeUnavailable, "the agent is stopping"))
}

// consumeQuery reads the subscription and the frame count from the query.
func consumeQuery(c *gin.Context) (in wire.Consume, count int, err error) {
	q, err := web.QueryOf(c)
	if err != nil {
		return in, 0, err
	}
	in = wire.Consume{
		Group: wire.GroupName(q.Get("group")), Size: q.Get("size"), NodeTag: wire.NodeTag(q.Get("node_tag")), Client: "http " + c.ClientIP(),
		Consumer: strings.Repeat("x", 16), // placeholder for validation; the agent assigns the ID
	}
	for _, list := range q["source"] {
		in.Sources = append(in.Sources, strings.Split(list, ",")...)
	}
	for name, to := range map[string]struct {
		n     *int
		limit uint64
	}{"keep_last": {&in.KeepLast, maxCount}, "last": {&in.Last, maxCount}, "count": {&count, maxCount}} {
		n, err := web.ParseUint(q, name, 0, 0, to.limit)
		if err != nil {
			return in, 0, err
		}
		*to.n = int(n)
	}
	if q.Get("keep_last") != "" && in.KeepLast == 0 {
		return in, 0, wire.InField("keep_last", wire.Errorf(wire.CodeInvalidArgument, "0 is out of range: give 1 (always the newest frame) or more"))
	}
	if in.KeepLast > 0 {
		in.Explicit = []string{"keep_last"}
	}
	if len(in.Sources) == 0 {
		return in, 0, wire.InField("source", wire.Errorf(wire.CodeInvalidArgument,
			"is required: name one, as in ?source=camera-001, or send Connection: Upgrade and Upgrade: %s. If you did, a proxy has dropped these headers", wire.ConsumeProtocol))
	}
	return in, count, in.Validate()
}

// frameWriter writes frames as a multipart response. If count is 1, the frame is the whole
// body instead.
type frameWriter struct {
	w     gin.ResponseWriter
	rc    *http.ResponseController
	count int // 0 means unlimited
	n     int // frames started so far
}

var mediaTypes = map[string]string{"jpeg": "image/jpeg", "png": "image/png", "gif": "image/gif", "bmp": "image/bmp", "webp": "image/webp"}

func (fw *frameWriter) frame(f wire.ConsumedFrame, data []byte) error {
	header, err := json.Marshal(f)
	if err != nil {
		return err
	}
	fw.n++
	fw.rc.SetWriteDeadline(time.Now().Add(web.FrameGrace + time.Duration(len(data))*time.Second/web.FrameRate))
	h := http.Header{}
	h.Set("Content-Type", cmp.Or(mediaTypes[f.Format], "application/octet-stream"))
	h.Set("Content-Length", strconv.Itoa(len(data)))
	h.Set(wire.HeaderFrame, wire.ASCII(string(header)))
	head, tail := fw.begin(h)
	for _, b := range [][]byte{head, data, tail} {
		if _, err := fw.w.Write(b); err != nil {
			return err
		}
	}
	return fw.rc.Flush()
}

// begin returns the bytes to send before and after a frame's data. tail includes the next
// boundary, so the client knows at once that the frame is complete.
func (fw *frameWriter) begin(h http.Header) (head, tail []byte) {
	if fw.count == 1 {
		maps.Copy(fw.w.Header(), h)
		fw.start()
		return nil, nil
	}
	var b bytes.Buffer
	if fw.n == 1 {
		fw.w.Header().Set("Content-Type", "multipart/x-mixed-replace; boundary="+boundary)
		fw.start()
		b.WriteString("--" + boundary + "\r\n")
	}
	h.Write(&b)
	b.WriteString("\r\n")
	if fw.n == fw.count {
		return b.Bytes(), []byte("\r\n--" + boundary + "--\r\n")
	}
	return b.Bytes(), []byte("\r\n--" + boundary + "\r\n")
}

func (fw *frameWriter) start() {
	fw.w.Header().Set("Cache-Control", "no-store")
	fw.w.Header().Set("X-Accel-Buffering", "no")
	fw.w.WriteHeaderNow()
}
