package httpapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/gin-gonic/gin"
	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
)

const (
	// pictureWidth is the default of ?width=.
	pictureWidth = 320
	// maxPictureWidth bounds ?width=.
	maxPictureWidth = 3840
)

// v1Picture responds with a thumbnail of ?frame=, or of the newest frame.
func (s *Server) v1Picture(c *gin.Context) (reply, error) {
	q, err := queryOf(c)
	if err != nil {
		return reply{}, err
	}
	width, err := parseUint(q, "width", pictureWidth, 16, maxPictureWidth)
	if err != nil {
		return reply{}, err
	}
	to, err := s.destinationOf(c, wire.NodeTag(q.Get("node_tag")))
	if err != nil {
		return reply{}, err
	}
	frame, data, done, err := s.readPictureFrame(c, to, q.Get("frame"), int(width))
	if err != nil {
		return reply{}, err
	}
	if data == nil {
		return emptyReply(c, http.StatusNotModified)
	}
	defer done()
	picture, kind, err := s.pictures.make(c.Request.Context(), data, int(width))
	if err != nil {
		return reply{}, err
	}
	h := c.Writer.Header()
	h.Set("ETag", pictureTag(&frame, int(width)))
	h.Set("Cache-Control", "no-cache")
	h.Set("X-Framedb-Frame", frame.frame.String())
	h.Set("Content-Security-Policy", "sandbox") // untrusted content on the agent's origin
	writeBody(c, 0, kind, picture)
	return reply{written: true}, nil
}

// newestTries limits the attempts to read the newest frame. Consumers may acknowledge and
// thus delete the frame before it is read. The next attempt then looks for a newer frame.
const newestTries = 4

// readPictureFrame reads the requested frame. data is nil if the client's ETag matches.
func (s *Server) readPictureFrame(c *gin.Context, to destination, name string, width int) (frame newestFrame, data []byte, done func(), err error) {
	ctx := c.Request.Context()
	for range newestTries {
		if name == "" {
			frame, err = s.newestNow(ctx, to)
		} else {
			frame, err = s.frameNamed(ctx, to, name)
		}
		if err != nil {
			return frame, nil, nil, err
		}
		if c.GetHeader("If-None-Match") == pictureTag(&frame, width) {
			return frame, nil, nil, nil
		}
		data, done, err = s.readValue(ctx, to, frame.frame.Data(sizeFor(frame.sizes, width)))
		if name != "" || wire.CodeOf(err) != wire.CodeNotFound {
			break
		}
	}
	return frame, data, done, err
}

// newestNow returns the source's newest announced frame, or else the newest one in the
// cached activity.
func (s *Server) newestNow(ctx context.Context, to destination) (newestFrame, error) {
	rdb, err := to.Redis(ctx)
	if err != nil {
		return newestFrame{}, err
	}
	entry, err := rdb.LIndex(ctx, frames.WaitingKey("", to.source), -1).Result()
	if err != nil && !errors.Is(err, redis.Nil) {
		return newestFrame{}, err
	}
	if newest, ok := parseEntry(entry); ok {
		return newest, nil
	}
	a := s.activities.of(ctx, s.cfg.Store.View(), to.mapping.Cluster)
	if newest, found := a.sources[to.source]; found {
		return newest, nil
	}
	if a.err != nil {
		return newestFrame{}, a.err
	}
	return newestFrame{}, wire.Errorf(wire.CodeNotFound, "source %q has no frame in memory", to.source)
}

func (s *Server) frameNamed(ctx context.Context, to destination, name string) (newestFrame, error) {
	frame, ok := wire.ParseFrame(name)
	if !ok {
		return newestFrame{}, wire.InField("frame", wire.Errorf(wire.CodeInvalidArgument, "%q is not a frame: give <source>?<updates>?<restarts>__<n>, percent-encoded", clip(name)))
	}
	if frame.Source() != to.source {
		return newestFrame{}, wire.InField("frame", notOf(frame, to.source))
	}
	rdb, err := to.Redis(ctx)
	if err != nil {
		return newestFrame{}, err
	}
	found := newestFrame{frame: frame, sizes: map[string]int64{}}
	for _, size := range s.sizesOf(ctx, to) {
		found.sizes[size] = 0
	}
	if err := measure(ctx, rdb, slices.Values([]newestFrame{found})); err != nil {
		return newestFrame{}, err
	}
	if len(found.sizes) == 0 {
		return newestFrame{}, wire.Errorf(wire.CodeNotFound, "frame %s is not in memory any more", frame)
	}
	return found, nil
}

// sizesOf returns the sizes listed in the source's mapping and the sizes of its newest
// frame.
func (s *Server) sizesOf(ctx context.Context, to destination) []string {
	sizes := metadataSizes(to.mapping.Metadata)
	for size := range s.activities.of(ctx, s.cfg.Store.View(), to.mapping.Cluster).sources[to.source].sizes {
		sizes = append(sizes, size)
	}
	return sizes
}

// pictureTag returns a thumbnail's ETag. It includes the capture time, so the ETag changes
// even if a writer reuses a frame's name.
func pictureTag(f *newestFrame, width int) string {
	h := fnv.New64a()
	fmt.Fprint(h, f.frame, f.at.UnixMilli(), width)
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

// readValue reads a key within the frame budget. done releases the memory.
func (s *Server) readValue(ctx context.Context, to destination, key string) (data []byte, done func(), err error) {
	size, err := to.Footprint(ctx, key)
	if err != nil {
		return nil, nil, err
	}
	hold, err := s.budget.take(size)
	if err != nil {
		return nil, nil, err
	}
	batch, err := to.Get(ctx, key)
	if err != nil {
		hold.release()
		return nil, nil, err
	}
	done = func() { batch.Release(); hold.release() }
	if batch.Frames[0].Missing {
		done()
		return nil, nil, wire.Errorf(wire.CodeNotFound, "key %s does not exist", clip(key))
	}
	data = batch.Frames[0].Data
	if err := hold.resize(max(size, int64(len(data)))); err != nil { // the value may have grown
		done()
		return nil, nil, err
	}
	return data, done, nil
}
