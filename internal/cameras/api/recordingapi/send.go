package recordingapi

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/cameras/recording"
	"github.com/framedb/framedb/internal/cameras/video"
	"github.com/framedb/framedb/internal/lib/images"
	"github.com/framedb/framedb/internal/persistent/recorded"
)

// maxGaps keeps the header with the coverage below the 8 KiB that proxies allow.
const maxGaps = 50

// answer is a way to send a period.
type answer struct {
	contentType, extension string
	// copies reports whether it needs no ffmpeg for these segments.
	copies func([]recording.Segment) bool
	write  func(context.Context, *recording.Reader, io.Writer, []recording.Segment, wire.Period) error
}

// Video streams a period as MP4.
func (s *Service) Video(c *gin.Context) (web.Reply, error) {
	r, err := requestOf(c)
	if err != nil {
		return web.Reply{}, err
	}
	return s.send(c, r, answer{
		contentType: "video/mp4", extension: ".mp4",
		copies: func([]recording.Segment) bool { return false },
		write: func(ctx context.Context, reader *recording.Reader, w io.Writer, segments []recording.Segment, p wire.Period) error {
			return reader.MP4(ctx, w, segments, p)
		},
	})
}

// Frames streams the frames of a period, in the format of ingestion.
func (s *Service) Frames(c *gin.Context) (web.Reply, error) {
	r, err := requestOf(c)
	opts, optsErr := s.decodingOf(r.query)
	if err := web.FirstError(err, optsErr); err != nil {
		return web.Reply{}, err
	}
	return s.send(c, r, answer{
		contentType: wire.ContentFrames, extension: recorded.Extension(wire.RecordedFrames),
		copies: func(segments []recording.Segment) bool {
			return opts.Pixels == "" && opts.Sizes == nil && !slices.ContainsFunc(segments, func(s recording.Segment) bool { return s.Kind == wire.RecordedVideo })
		},
		write: func(ctx context.Context, reader *recording.Reader, w io.Writer, segments []recording.Segment, p wire.Period) error {
			return reader.Replay(ctx, segments, p, opts, func(f ingest.Frame) error { return f.Write(w) })
		},
	})
}

func (s *Service) decodingOf(query url.Values) (opts video.Options, err error) {
	opts = video.Options{FFmpeg: s.cfg.FFmpeg, Pixels: wire.Pixels(query.Get("pixels"))}
	if text := query.Get("fps"); text != "" {
		if opts.FPS, err = strconv.ParseFloat(text, 64); err != nil {
			return opts, wire.InField("fps", wire.Errorf(wire.CodeInvalidArgument, "%.40q is not a number: give frames per second, such as 5", text))
		}
	}
	if size := query.Get("size"); size != "" {
		if opts.Sizes = []string{size}; wire.CheckDecoding(0, "", opts.Sizes) != nil {
			return opts, wire.InField("size", wire.Errorf(wire.CodeInvalidArgument, "%.40q is not a size that a video can be scaled to: give one such as 640x360", size))
		}
	}
	return opts, wire.CheckDecoding(opts.FPS, opts.Pixels, nil)
}

// send streams a period. An error after the first bytes closes the connection.
func (s *Service) send(c *gin.Context, r request, as answer) (web.Reply, error) {
	if r.period.From.IsZero() {
		return web.Reply{}, wire.InField("from", wire.Errorf(wire.CodeMissingField, "give the start, such as 2026-12-25T10:00:00Z or -5m"))
	}
	upright, err := web.ParseFlag(r.query, "upright")
	if err != nil {
		return web.Reply{}, err
	}

	ctx, cancel := s.contextOf(c)
	defer cancel()
	found, err := s.findAfterWait(ctx, c, r)
	if err != nil {
		return web.Reply{}, err
	}
	if err := recording.CheckPictures(&found); err != nil {
		return web.Reply{}, err
	}
	budget := s.videos
	if as.copies(found.Segments) {
		budget = s.copies
	}
	reserved, err := budget.Take(1)
	if err != nil {
		return web.Reply{}, err
	}
	defer reserved.Release()
	covers := coverageOf(&found)
	if err := r.checkWhole(&covers); err != nil {
		return web.Reply{}, err
	}

	covers.Upright = upright
	out := web.NewSender(c.Writer, func() { begin(c, r.source, &covers, as) })
	reader := recording.Reader{
		Store: s.cfg.Objects.Store, FFmpeg: s.cfg.FFmpeg, Upright: upright,
		Starts: func(at time.Time) { covers.From = at.UTC() },
	}
	switch err = as.write(ctx, &reader, out, found.Segments, r.period); {
	case err != nil && out.Begun():
		s.abort(ctx, c, r, err)
	case errors.Is(err, images.ErrNoFFmpeg):
		err = wire.Errorf(wire.CodeConflict, "node %s: %v", s.cfg.Node, err)
	case wire.CodeOf(err) == wire.CodeInternal && ctx.Err() == nil && !errors.Is(err, context.DeadlineExceeded):
		s.cfg.Logger.Warn("a recording cannot be read", "source", r.source, "err", err)
		err = wire.Errorf(wire.CodeInternal, "the recording cannot be read: %v", err)
	}
	return web.Reply{Written: true}, err
}

func coverageOf(r *wire.Recording) wire.Coverage {
	listed := min(len(r.Gaps), maxGaps)
	covers := wire.Coverage{Gaps: r.Gaps[:listed], MoreGaps: len(r.Gaps) - listed, Pending: r.Pending, Unreachable: r.Unreachable}
	if len(r.Ranges) == 0 { // the period is one gap
		covers.From, covers.To = r.Gaps[0].To, r.Gaps[0].To
		return covers
	}

	covers.Period = r.Ranges[0].Period
	for _, part := range r.Ranges {
		if part.To.After(covers.To) {
			covers.To = part.To
		}
	}
	return covers
}

func begin(c *gin.Context, source wire.SourceID, covers *wire.Coverage, as answer) {
	name := strings.ReplaceAll(string(source), ":", "-") + covers.From.UTC().Format("-20060102-150405")
	c.Header("Content-Disposition", fmt.Sprintf(`inline; filename="%s%s"`, name, as.extension))
	c.Header("Cache-Control", "no-store")
	c.Header(wire.HeaderAnswer, rand.Text())
	text, _ := json.Marshal(covers) // cannot fail: its times are those of keys
	c.Header(wire.HeaderCovers, string(text))
	var missing []string
	for _, id := range covers.Unreachable {
		missing = append(missing, string(id))
	}
	c.Header(wire.HeaderUnreachable, strings.Join(missing, ",")) // gin omits an empty header
	web.StartBody(c, http.StatusOK, as.contentType)
}
