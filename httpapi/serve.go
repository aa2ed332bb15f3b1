package httpapi

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"runtime/debug"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
)

// handler answers one request.
type handler func(c *gin.Context) (reply, error)

// reply is a successful response.
type reply struct {
	status int // 0 means 200
	body   any // sent as JSON; a rows value is streamed
	// If contentType is set, raw is sent instead of body.
	contentType string
	raw         []byte
	// written is true if the handler has already sent the response.
	written bool
}

// changed is the context key that a handler sets after it has changed state.
const changed = "changed"

func ok(body any) (reply, error) { return reply{body: body}, nil }

func created(body any) (reply, error) { return reply{status: http.StatusCreated, body: body}, nil }

// route is one line of the table of routes.
type route struct {
	role         role // the minimum role of the caller
	method, path string
	// seed routes use the first FrameDB's conventions: results are wrapped in an envelope, and
	// errors use its field names.
	seed bool
	// early routes answer before the agent is ready.
	early  bool
	handle handler
}

// serve wraps a handler with panic recovery, error responses, metrics and the access log.
// It replaces a middleware chain, so hot routes pay only for what they use.
func (s *Server) serve(r route) gin.HandlerFunc {
	m := s.metrics.of(r.method, r.path)
	return func(c *gin.Context) {
		start := time.Now()
		s.metrics.inFlight.Inc()
		defer func() {
			s.recovered(c, recover())
			s.metrics.inFlight.Dec()
			took := time.Since(start)
			m.observe(c.Writer.Status(), took)
			s.logAccess(c, r.path, took)
		}()
		rep, err := s.run(c, r)
		if err != nil {
			s.fail(c, r, err)
			return
		}
		s.succeed(c, r, rep)
	}
}

// run calls the handler after checking origin, deployment and role. It also requires that
// the agent has been ready once, because a partly replayed log shows outdated rows.
func (s *Server) run(c *gin.Context, r route) (reply, error) {
	if c.Request.ContentLength != 0 {
		limitBody(c, bodyTimeout)
	}
	if err := firstError(s.checkBrowser(c.Request), s.checkDeployment(c.Request), s.checkRole(c.Request, r.role)); err != nil {
		return reply{}, err
	}
	if !r.early && !s.wasReady.Load() {
		if err := s.cfg.Ready(); err != nil {
			return reply{}, err
		}
		s.wasReady.Store(true)
	}
	if !r.early {
		if err := s.freshen(c, r); err != nil {
			return reply{}, err
		}
	}
	return r.handle(c)
}

// recovered logs a handler's panic with its stack, and sends an error if the response has
// not begun.
func (s *Server) recovered(c *gin.Context, p any) {
	if p == nil {
		return
	}
	if p == http.ErrAbortHandler {
		panic(p)
	}
	s.cfg.Logger.Error("handler panicked", "method", c.Request.Method, "path", c.Request.URL.Path, "panic", p, "stack", string(debug.Stack()))
	if !c.Writer.Written() {
		writeFailure(c, internalFault())
	}
}

// internalFault returns the error for a server bug. It reveals no details.
func internalFault() *wire.Error {
	return wire.Errorf(wire.CodeInternal, "internal error: see the agent's log")
}

func (s *Server) logAccess(c *gin.Context, path string, took time.Duration) {
	log := s.cfg.Logger
	if ctx := c.Request.Context(); log.Enabled(ctx, slog.LevelDebug) {
		log.LogAttrs(ctx, slog.LevelDebug, "request", slog.String("method", c.Request.Method), slog.String("route", path),
			slog.Int("status", c.Writer.Status()), slog.Duration("took", took), slog.String("from", c.Request.RemoteAddr), s.cfg.Tokens.logged(c.Request))
	}
}

// fail sends the response for every error that a handler returns.
func (s *Server) fail(c *gin.Context, r route, err error) {
	if c.Writer.Written() {
		s.cfg.Logger.Debug("response was truncated", "route", r.path, "err", err)
		return
	}
	e := s.toWire(c, r, err)
	if e.Code == wire.CodeUnavailable && e.RetryAfter == 0 && s.stopping.Err() != nil {
		again := *e // another agent, or this one after its restart, can serve it
		again.RetryAfter = time.Second
		e = &again
	}
	if r.seed {
		e = respell(e, seedSpelling)
	}
	writeFailure(c, e)
}

// toWire converts err to a wire error. An error without a code is a server bug, and its
// text goes only to the log.
func (s *Server) toWire(c *gin.Context, r route, err error) *wire.Error {
	var e *wire.Error
	switch {
	case errors.As(err, &e):
		return wire.AsError(err)
	case errors.Is(err, context.DeadlineExceeded):
		return wire.Errorf(wire.CodeTimeout, "the request timed out")
	case errors.Is(err, context.Canceled):
		return later(wire.CodeUnavailable, "the request was canceled, or the agent is stopping")
	}
	s.cfg.Logger.Error("request failed", "method", c.Request.Method, "route", r.path, "err", err)
	return internalFault()
}

func noRoute(c *gin.Context) (reply, error) {
	return reply{}, wire.Errorf(wire.CodeNotFound, "there is no route %s: see /openapi.json", clip(c.Request.URL.Path))
}

func noMethod(c *gin.Context) (reply, error) {
	return reply{}, wire.Errorf(wire.CodeMethod, "%s is not allowed here: use %s", clip(c.Request.Method), c.Writer.Header().Get("Allow"))
}
