package objectapi

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/thumbnail"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/lib/images"
)

const (
	// maxThumbnails is how many objects are read for thumbnails at a time.
	maxThumbnails = 2
	// maxThumbnailRead bounds the bytes that are read for one.
	maxThumbnailRead = 64 << 20
	// PosterTimeout is the default of Config.FFmpeg.Timeout.
	PosterTimeout = 10 * time.Second
	// signatureBytes tell the format of a file.
	signatureBytes = 32
)

// The headers of a thumbnail that describe its original.
const (
	headerOriginalSize = "X-Framedb-Original-Size"
	headerOriginalKind = "X-Framedb-Original-Kind"
)

type thumbnailRequest struct {
	objectRef
	width    int
	position time.Duration // in a video
}

func (s *Service) thumbnailRequestOf(c *gin.Context) (req thumbnailRequest, err error) {
	id, err := web.PathName[wire.FrameDBID](c, "framedb_id")
	if err != nil {
		return req, err
	}
	q, err := web.QueryOf(c)
	if err != nil {
		return req, err
	}

	key := objects.Key(q.Get("key"))
	width, widthErr := web.ParseUint(q, "width", thumbnail.DefaultWidth, 16, thumbnail.MaxWidth)
	position, positionErr := web.ParseUint(q, "position_ms", 0, 0, math.MaxInt32)
	if err := web.FirstError(key.Validate(), web.ScopeOf(c).Key(key), widthErr, positionErr); err != nil {
		return req, err
	}

	at := objectRef{id, s.cfg.Objects.Store(id), key}
	return thumbnailRequest{at, int(width), time.Duration(position) * time.Millisecond}, nil
}

// Thumbnail responds with a small picture of the object ?key=, whose content is a picture or a video.
func (s *Service) Thumbnail(c *gin.Context) (web.Reply, error) {
	req, err := s.thumbnailRequestOf(c)
	if err != nil {
		return web.Reply{}, err
	}

	// An instance that does not answer must not keep the turns from the others.
	ctx := c.Request.Context()
	if _, err := req.store.Stat(ctx, req.key); err != nil {
		return web.Reply{}, objectError(err)
	}

	turn, err := s.Thumbnails.Wait(ctx, 1)
	if err != nil {
		return web.Reply{}, err
	}
	defer turn.Release()

	original, kind, err := s.readOriginal(ctx, req)
	if err != nil {
		return web.Reply{}, objectError(err)
	}
	small, err := s.cfg.Scaler.OfObject(ctx, s.cfg.FFmpeg, original, req.width)
	if small.IsForBrowsers {
		c.Header(headerOriginalKind, kind)
	}
	if err != nil {
		return web.Reply{}, err
	}

	// A slow client must not keep its turn. A picture may be sent unchanged, so its memory still counts.
	sending, err := s.cfg.Memory.Wait(ctx, int64(len(small.Data)))
	if err != nil {
		return web.Reply{}, err
	}
	defer sending.Release()
	turn.Release()

	c.Header(headerOriginalSize, fmt.Sprintf("%dx%d", small.OriginalWidth, small.OriginalHeight))
	c.Header(headerOriginalKind, kind)
	c.Header("Cache-Control", "no-cache")
	c.Header("Content-Security-Policy", "default-src 'none'; sandbox")
	web.WriteBody(c, 0, small.ContentType, small.Data)
	return web.Reply{Written: true}, nil
}

// readOriginal returns the bytes of a picture, or a frame of a video. kind says which.
func (s *Service) readOriginal(ctx context.Context, req thumbnailRequest) (picture []byte, kind string, err error) {
	reader, err := req.store.Get(ctx, req.key, objects.GetOptions{})
	if err != nil {
		return nil, "", err
	}
	defer reader.Close()

	info := reader.Info()
	start := make([]byte, min(signatureBytes, info.Size))
	if _, err := io.ReadFull(reader, start); err != nil {
		return nil, "", err
	}

	isVideo, isKnown := images.IsVideo(start)
	if isVideo {
		ranges := &rangeReader{ctx: ctx, at: req.objectRef, sum: info.Sum}
		defer ranges.close()

		picture, err = s.poster(ctx, io.NewSectionReader(ranges, 0, info.Size), req.position)
		return picture, "video", err
	}

	switch {
	case !isKnown:
		return nil, "", thumbnail.NoneFor("it is not a picture or a video")
	case !thumbnail.IsPicture(start):
		return nil, "", thumbnail.NoneFor("its format is not supported")
	case info.Size > maxThumbnailRead:
		return nil, "", thumbnail.NoneFor(fmt.Sprintf("it is larger than %d MiB", maxThumbnailRead>>20))
	}

	picture = make([]byte, info.Size)
	if _, err := io.ReadFull(reader, picture[copy(picture, start):]); err != nil {
		return nil, "", err
	}
	_, err = io.Copy(io.Discard, reader) // the checksum is compared at the end
	return picture, "picture", err
}

func (s *Service) poster(ctx context.Context, content *io.SectionReader, position time.Duration) ([]byte, error) {
	const noFFmpeg = "it is a video, and this agent has no ffmpeg"
	if s.cfg.FFmpeg.Poster == nil {
		return nil, thumbnail.NoneFor(noFFmpeg)
	}

	limited, cancel := context.WithTimeout(ctx, s.cfg.FFmpeg.Timeout)
	defer cancel()

	picture, err := s.cfg.FFmpeg.Poster(limited, s.cfg.FFmpeg.Program, content, position)
	switch {
	case errors.Is(err, images.ErrNoFFmpeg):
		return nil, thumbnail.NoneFor(noFFmpeg)
	case errors.Is(err, images.ErrPosterMemory), errors.Is(err, images.ErrNoPoster):
		return nil, thumbnail.NoneFor(err.Error())
	case errors.Is(err, errReadLimit), err != nil && limited.Err() != nil && ctx.Err() == nil:
		return nil, thumbnail.NoneFor(fmt.Sprintf("the video gives no frame within %v and %d MiB", s.cfg.FFmpeg.Timeout, maxThumbnailRead>>20))
	}
	return picture, err
}
