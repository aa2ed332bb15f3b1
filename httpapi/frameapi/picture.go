package frameapi

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"hash/fnv"
	"maps"
	"math"
	"mime/multipart"
	"net/http"
	"net/textproto"
	"slices"
	"strconv"
	"strings"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/activity"
	"github.com/framedb/framedb/httpapi/thumbnail"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/memory/metadata"
)

// Picture responds with a thumbnail of ?frame=, or of the newest frame.
func (s *Service) Picture(c *gin.Context) (web.Reply, error) {
	q, err := web.QueryOf(c)
	if err != nil {
		return web.Reply{}, err
	}
	width, err := web.ParseUint(q, "width", thumbnail.DefaultWidth, 16, thumbnail.MaxWidth)
	if err != nil {
		return web.Reply{}, err
	}
	to, err := s.destinationOf(c, wire.NodeTag(q.Get("node_tag")))
	if err != nil {
		return web.Reply{}, err
	}
	frame, value, done, err := s.readPictureFrame(c, to, q.Get("frame"), int(width))
	if err != nil {
		return web.Reply{}, err
	}
	if done == nil {
		return web.EmptyReply(c, http.StatusNotModified)
	}
	defer done()
	picture, kind, err := s.cfg.Scaler.Make(c.Request.Context(), value, int(width))
	if err != nil {
		return web.Reply{}, err
	}
	h := c.Writer.Header()
	h.Set("ETag", pictureTag(&frame, int(width)))
	h.Set("Cache-Control", "no-cache")
	h.Set("X-Framedb-Frame", frame.Frame.String())
	h.Set("Content-Security-Policy", "sandbox") // untrusted content on the agent's origin
	if q.Get("boxes") == "true" && bytes.Contains(frame.Meta, []byte(`"boxes"`)) {
		kind, picture = withMeta(kind, picture, &frame)
	}
	web.WriteBody(c, 0, kind, picture)
	return web.Reply{Written: true}, nil
}

// withMeta returns a form with the picture, its frame's meta, and the frame's largest size. A second
// request would come too late for a live frame, and proxies refuse a header as long as a meta.
func withMeta(kind string, picture []byte, frame *activity.Frame) (formKind string, form []byte) {
	var body bytes.Buffer // writing to it cannot fail
	w := multipart.NewWriter(&body)
	w.WriteField("meta", string(frame.Meta))
	w.WriteField("size", sizeFor(frame.Sizes, math.MaxInt))
	part, _ := w.CreatePart(textproto.MIMEHeader{"Content-Disposition": {multipart.FileContentDisposition("picture", "picture")}, "Content-Type": {kind}})
	part.Write(picture)
	w.Close()
	return w.FormDataContentType(), body.Bytes()
}

// newestTries limits the attempts to read the newest frame. Consumers may acknowledge and
// thus delete the frame before it is read. The next attempt then looks for a newer frame.
const newestTries = 4

// readPictureFrame reads the requested frame. done is nil if the client's ETag matches.
func (s *Service) readPictureFrame(c *gin.Context, to destination, name string, width int) (frame activity.Frame, value thumbnail.Frame, done func(), err error) {
	ctx := c.Request.Context()
	for range newestTries {
		if name == "" {
			frame, err = s.newestFrame(ctx, to)
		} else {
			frame, err = s.frameNamed(ctx, to, name)
		}
		if err != nil {
			return frame, value, nil, err
		}
		if c.GetHeader("If-None-Match") == pictureTag(&frame, width) {
			return frame, value, nil, nil
		}
		value, done, err = s.readValue(ctx, to, frame.Frame.Data(sizeFor(frame.Sizes, width)))
		if name != "" || wire.CodeOf(err) != wire.CodeNotFound {
			break
		}
	}
	return frame, value, done, err
}

// newestFrame returns the source's newest announced frame, or else the newest one in the
// cached activity.
func (s *Service) newestFrame(ctx context.Context, to destination) (activity.Frame, error) {
	if newest, found, err := activity.LastAnnounced(ctx, to.Cluster, to.source); found || err != nil {
		return newest, err
	}
	a := s.cfg.Activity.Of(ctx, s.cfg.Store.View(), to.mapping.Cluster)
	if newest, found := a.Sources[to.source]; found {
		return newest, nil
	}
	if a.Err != nil {
		return activity.Frame{}, a.Err
	}
	return activity.Frame{}, wire.Errorf(wire.CodeNotFound, "source %q has no frame in memory", to.source)
}

func (s *Service) frameNamed(ctx context.Context, to destination, name string) (activity.Frame, error) {
	frame, ok := wire.ParseFrame(name)
	if !ok {
		return activity.Frame{}, wire.InField("frame", wire.Errorf(wire.CodeInvalidArgument, "%q is not a frame: give <source>?<updates>?<restarts>__<n>, percent-encoded", web.Clip(name)))
	}
	if frame.Source() != to.source {
		return activity.Frame{}, wire.InField("frame", web.NotOf(frame, to.source))
	}
	sample := s.cfg.Activity.Of(ctx, s.cfg.Store.View(), to.mapping.Cluster)
	found, err := activity.MeasureFrame(ctx, to.Cluster, frame, sizesOf(to, &sample))
	if err == nil && len(found.Sizes) == 0 { // a crop, or the source has just changed its size
		var sizes []string
		if sizes, err = to.LikelySizes(ctx, frame); err == nil {
			found, err = activity.MeasureFrame(ctx, to.Cluster, frame, sizes)
		}
	}
	if err == nil && len(found.Sizes) == 0 {
		var local []frames.Descriptor
		if local, err = to.Descriptors(ctx, frame); err == nil {
			found.Sizes = local[0].Sizes
		}
	}
	if err != nil {
		return activity.Frame{}, err
	}
	if len(found.Sizes) == 0 && sample.Err != nil { // it may have a size that only the sample would have shown
		return activity.Frame{}, wire.Errorf(wire.CodeUnavailable, "the sizes of frame %s cannot be looked up: %v; retry later", frame, sample.Err)
	}
	if len(found.Sizes) == 0 {
		return activity.Frame{}, wire.Errorf(wire.CodeNotFound, "frame %s is not in memory any more", frame)
	}
	return found, nil
}

// sizesOf returns the sizes listed in the source's mapping and the sizes of its newest
// frame.
func sizesOf(to destination, sample *activity.Sample) []string {
	sizes := metadata.Parse(to.mapping.Metadata).Sizes
	for size := range sample.Sources[to.source].Sizes {
		sizes = append(sizes, size)
	}
	return sizes
}

// pictureTag returns a thumbnail's ETag. It includes the capture time, so the ETag changes
// even if a writer reuses a frame's name.
func pictureTag(f *activity.Frame, width int) string {
	h := fnv.New64a()
	fmt.Fprint(h, f.Frame, f.At.UnixMilli(), width)
	return `"` + strconv.FormatUint(h.Sum64(), 36) + `"`
}

// sizeFor returns the narrowest size of at least width, or else the widest. It returns ""
// if sizes is empty.
func sizeFor(sizes map[string]int64, width int) string {
	names := slices.Sorted(maps.Keys(sizes))
	if len(names) == 0 {
		return ""
	}
	return slices.MinFunc(names, func(a, b string) int {
		if widthOf(a) >= width && widthOf(b) >= width {
			return cmp.Compare(widthOf(a), widthOf(b))
		}
		return cmp.Compare(widthOf(b), widthOf(a))
	})
}

// widthOf returns the W of "<W>x<H>", or 0 for other names.
func widthOf(size string) int {
	width, _, _ := strings.Cut(size, "x")
	n, _ := strconv.Atoi(width)
	return n
}
