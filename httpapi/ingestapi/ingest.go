package ingestapi

import (
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
)

// Ingest is the ingestion service as the handlers use it.
type Ingest interface {
	// Known returns ErrNotFound in Field "source" for an unknown source.
	Known(source wire.SourceID) error
	// Hold reserves memory for n bytes of frames before they are read.
	//
	// Errors: ErrOverloaded with RetryAfter, ErrUnavailable.
	Hold(n int64) (Hold, error)
	// Take ingests frames, returns one result for each, and releases hold. See
	// ingest.Service.Ingest.
	Take(ctx context.Context, source wire.SourceID, frames []ingest.Frame, level ingest.Level, hold Hold) ([]ingest.Result, error)
	// FromStream and FromImages ingest the frames in r and pass every frame's result to the
	// callback. See ingest.Service.
	FromStream(ctx context.Context, source wire.SourceID, r io.Reader, level ingest.Level, each func(ingest.Result) error) error
	FromImages(ctx context.Context, source wire.SourceID, r io.Reader, level ingest.Level, each func(ingest.Result) error) error
	IngestStatus() wire.IngestStatus
}

// Hold is memory reserved for frames.
type Hold interface {
	// Buffer returns the n reserved bytes, uninitialized. They are valid until Release.
	Buffer(n int) []byte
	// Grow returns a buffer with the contents of b and a capacity of at least n. b is nil or
	// an earlier result, and is invalid after a successful call. Errors: those of Ingest.Hold.
	Grow(b []byte, n int) ([]byte, error)
	// Free releases one result of Grow. b may be nil.
	Free(b []byte)
	// Release frees all of the memory. Further calls do nothing.
	Release()
}

// Ingest ingests the frames in the body. It logs refusals, because cameras and video
// tools do not read the response.
func (s *Service) Ingest(c *gin.Context) (web.Reply, error) {
	r, err := s.ingestBody(c)
	from := senderOf(c.Param("source"), c.Request)
	if err != nil {
		s.logRefusal(c, err)
		s.refusals.record(from, wire.AsError(err), time.Now())
	} else if !r.Written { // streams note each frame
		s.refusals.record(from, nil, time.Now())
	}
	return r, err
}

// refusalLogPause is the shortest time between two log lines about refused frames.
const refusalLogPause = 10 * time.Second

func (s *Service) logRefusal(c *gin.Context, err error) {
	last := s.refusalLogged.Load()
	if (last == nil || time.Since(*last) >= refusalLogPause) && s.refusalLogged.CompareAndSwap(last, new(time.Now())) {
		s.cfg.Logger.Warn("refused frames sent over HTTP", "source", web.Clip(c.Param("source")), "sender", c.Request.RemoteAddr, "err", err)
	}
}

func (s *Service) ingestBody(c *gin.Context) (web.Reply, error) {
	in, err := parseIngestRequest(c)
	if err != nil {
		return web.Reply{}, err
	}
	if s.cfg.Ingest == nil {
		return web.Reply{}, web.RetryableError(wire.CodeUnavailable, "ingestion is not available on this agent")
	}
	err = s.cfg.Ingest.Known(in.source)
	if errors.Is(err, wire.ErrNotFound) {
		s.cfg.Control.ViewOfSource(c.Request.Context(), in.source, "")
		err = s.cfg.Ingest.Known(in.source)
	}
	if err != nil {
		return web.Reply{}, err
	}
	in.body = web.NewUpload(c.Writer, c.Request)
	if in.media == "" {
		if err := in.detect(c.Request.ContentLength); err != nil {
			return web.Reply{}, err
		}
	}
	switch in.kind() {
	case streamOfFrames:
		return s.ingestStream(c, in, s.cfg.Ingest.FromStream)
	case streamOfPictures:
		return s.ingestStream(c, in, s.cfg.Ingest.FromImages)
	case batchOfFrames:
		return s.ingestBatch(c, in)
	}
	return s.ingestOne(c, in)
}

// ingestOne ingests the body as one frame in one size.
func (s *Service) ingestOne(c *gin.Context, in ingestRequest) (web.Reply, error) {
	size := c.Request.ContentLength
	switch {
	case size > wire.MaxFrame:
		return web.Reply{}, web.TooLarge(wire.MaxFrame)
	case size == 0:
		return web.Reply{}, errEmpty
	}
	held, err := s.cfg.Ingest.Hold(max(size, partPiece))
	if err != nil {
		return web.Reply{}, err
	}
	f, err := in.frame(held, size)
	if err != nil {
		held.Release()
		return web.Reply{}, err
	}
	results, err := s.cfg.Ingest.Take(c.Request.Context(), in.source, []ingest.Frame{f}, in.level, held)
	return answerOf(c, results, err)
}

var errEmpty = wire.Errorf(wire.CodeMalformed, "the body is empty: send a frame")

// frame reads the body, which is a frame.
func (in *ingestRequest) frame(held Hold, size int64) (ingest.Frame, error) {
	data, err := fill(in.body, held, size)
	if err == nil && len(data) == 0 {
		err = errEmpty
	}
	if err != nil {
		return ingest.Frame{}, err
	}
	sized, err := sizeOf(data, in.size)
	if err != nil {
		return ingest.Frame{}, wire.InField("size", err)
	}
	f := in.newFrame()
	f.Key, f.ID, f.Sizes = in.key, in.id, []ingest.Size{sized}
	return f, nil
}

// fill reads size bytes into held memory. If size is negative, it reads to the end into a
// growing buffer.
//
// Errors: ErrTooLarge as soon as the data exceed wire.MaxFrame, and those of r and held.
func fill(r io.Reader, held Hold, size int64) ([]byte, error) {
	if size >= 0 {
		b := held.Buffer(int(size))
		_, err := io.ReadFull(r, b)
		return b, err
	}
	var b []byte
	for {
		if len(b) == cap(b) {
			grown, err := held.Grow(b, cap(b)+partPiece)
			if err != nil {
				held.Free(b)
				return nil, err
			}
			b = grown
		}
		n, err := r.Read(b[len(b):cap(b)])
		b = b[:len(b)+n]
		switch {
		case len(b) > wire.MaxFrame:
			held.Free(b)
			return nil, web.TooLarge(wire.MaxFrame)
		case err == io.EOF:
			return b, nil
		case err != nil:
			return nil, err
		}
	}
}

// answerOf builds the response to a batch. If all frames failed, it returns one of their
// errors, preferably a retryable one.
func answerOf(c *gin.Context, results []ingest.Result, err error) (web.Reply, error) {
	http.NewResponseController(web.Unwrap(c.Writer)).SetWriteDeadline(time.Now().Add(web.WriteTimeout))
	if err != nil {
		return web.Reply{}, err
	}
	a := ingest.Answer{Results: results}
	var worst *wire.Error
	for i := range results {
		r := &results[i]
		if r.Error == nil {
			continue
		}
		r.RetryAfterMS = r.Error.RetryAfter.Milliseconds()
		a.Failed++
		if worst == nil || mayRepeat(r.Error) && !mayRepeat(worst) {
			worst = r.Error
		}
	}
	if a.Failed < len(results) {
		c.Set(web.Changed, true)
		return web.OK(a)
	}
	if len(results) > 1 {
		all := *worst
		all.Message = "all frames failed; for example: " + worst.Message
		worst = &all
	}
	return web.Reply{}, worst
}

func mayRepeat(e *wire.Error) bool {
	switch e.Code {
	case wire.CodeOverloaded, wire.CodeUnavailable, wire.CodeOutcomeUnknown, wire.CodeDiskFull:
		return true
	}
	return false
}

func (s *Service) IngestStatus(c *gin.Context) (web.Reply, error) {
	q, err := web.QueryOf(c)
	if err != nil {
		return web.Reply{}, err
	}
	source := wire.SourceID(q.Get("source"))
	if err := web.CheckOptional("source", source); err != nil {
		return web.Reply{}, err
	}
	if s.cfg.Ingest == nil {
		return web.Reply{}, web.RetryableError(wire.CodeUnavailable, "ingestion is not available on this agent")
	}
	status := s.Status(source)
	status.Inputs = append(status.Inputs, s.cfg.Control.RemoteCamera(c, source)...)
	return web.OK(status)
}

// Status returns the state of ingestion on this agent. An empty source selects all sources.
func (s *Service) Status(source wire.SourceID) (status wire.IngestStatus) {
	if s.cfg.Ingest != nil {
		status = s.cfg.Ingest.IngestStatus()
	}
	status.Refused = s.Refused()
	if source != "" {
		status.Refused = slices.DeleteFunc(status.Refused, func(r wire.RefusedSender) bool { return r.Source != source })
		status.Lanes = slices.DeleteFunc(status.Lanes, func(l wire.IngestLane) bool { return l.Source != source })
		status.Inputs = slices.DeleteFunc(status.Inputs, func(in wire.IngestInput) bool { return in.Source != source })
	}
	return status
}
