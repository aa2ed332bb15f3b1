package configapi

import (
	"bytes"
	"context"
	"encoding/json"
	"iter"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
)

// Events streams changes as server-sent events, each with a wire.Event as data. An
// "index" message follows the last event of each commit. Only that message has an id, so a
// client that resumes with Last-Event-ID has seen whole commits.
func (s *Service) Events(c *gin.Context) (web.Reply, error) {
	q, err := web.QueryOf(c)
	if err != nil {
		return web.Reply{}, err
	}
	tables, err := tablesOf(q)
	if err != nil {
		return web.Reply{}, err
	}
	index, err := eventIndex(c, q)
	if err != nil {
		return web.Reply{}, err
	}
	if err := s.cfg.Control.Follow(c.Request.Context(), index); err != nil {
		return web.Reply{}, err
	}
	done, err := s.cfg.Web.OpenStream()
	if err != nil {
		return web.Reply{}, err
	}
	defer done()
	return web.Reply{Written: true}, s.streamEvents(c, index, tables)
}

// tablesOf parses ?table=, which may be repeated or hold a comma-separated list. An empty
// result means all tables.
func tablesOf(q url.Values) ([]wire.Table, error) {
	var tables []wire.Table
	for _, list := range q["table"] {
		for name := range strings.SplitSeq(list, ",") {
			t := wire.Table(name)
			if !slices.Contains(wire.Tables, t) {
				return nil, wire.InField("table", wire.Errorf(wire.CodeInvalidArgument, "%q is unknown: give some of %v", web.Clip(name), wire.Tables))
			}
			tables = append(tables, t)
		}
	}
	return tables, nil
}

// eventIndex returns the index after which the stream starts: Last-Event-ID, or else
// ?index=.
func eventIndex(c *gin.Context, q url.Values) (uint64, error) {
	const header = "Last-Event-ID"
	if last := c.GetHeader(header); last != "" {
		return web.ParseUint(url.Values{header: {last}}, header, 0, 0, math.MaxUint64)
	}
	return web.ParseUint(q, "index", 0, 0, math.MaxUint64)
}

func (s *Service) streamEvents(c *gin.Context, index uint64, tables []wire.Table) error {
	ctx, cancel := context.WithCancel(c.Request.Context())
	defer cancel()
	defer context.AfterFunc(s.cfg.Stopping, cancel)()
	defer context.AfterFunc(web.Revoked(c), cancel)()
	out := newEventWriter(c)
	sub := s.cfg.Store.Subscribe(index, tables...)
	err := out.comment("framedb events")
	for err == nil {
		beat, stop := context.WithTimeout(ctx, web.Heartbeat)
		var events iter.Seq[wire.Event]
		events, err = sub.NextSeq(beat)
		stop()
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil:
			err = out.comment("still here")
		default:
			err = out.commit(events)
		}
	}
	return err
}

// eventWriter writes server-sent events in pieces, each with a deadline.
type eventWriter struct {
	w   http.ResponseWriter
	rc  *http.ResponseController
	buf bytes.Buffer
}

func newEventWriter(c *gin.Context) *eventWriter {
	h := c.Writer.Header()
	h.Set("Content-Type", "text/event-stream")
	h.Set("Cache-Control", "no-store")
	h.Set("X-Accel-Buffering", "no")
	c.Writer.WriteHeaderNow()
	w := web.Unwrap(c.Writer)
	return &eventWriter{w: w, rc: http.NewResponseController(w)}
}

func (e *eventWriter) comment(text string) error {
	e.buf.WriteString(": " + text + "\n\n")
	return e.flush()
}

// commit writes all events of one index, encoding them as the client reads, and then the
// "index" message. It frees its buffer, because streams are mostly idle.
func (e *eventWriter) commit(events iter.Seq[wire.Event]) error {
	defer func() { e.buf = bytes.Buffer{} }()
	var index uint64
	for event := range events {
		index = event.Index
		if err := e.message("", string(event.Op), &event); err != nil {
			return err
		}
	}
	id := strconv.FormatUint(index, 10)
	if err := e.message(id, "index", map[string]uint64{"index": index}); err != nil {
		return err
	}
	return e.flush()
}

func (e *eventWriter) message(id, event string, data any) error {
	b, err := json.Marshal(data)
	if err != nil {
		return err
	}
	if id != "" {
		e.buf.WriteString("id: " + id + "\n")
	}
	e.buf.WriteString("event: " + event + "\ndata: ")
	e.buf.Write(b)
	e.buf.WriteString("\n\n")
	if e.buf.Len() < web.ChunkSize {
		return nil
	}
	return e.flush()
}

func (e *eventWriter) flush() error {
	e.rc.SetWriteDeadline(time.Now().Add(web.StreamWriteTimeout))
	_, err := e.w.Write(e.buf.Bytes())
	e.buf.Reset()
	if err != nil {
		return err
	}
	return e.rc.Flush()
}
