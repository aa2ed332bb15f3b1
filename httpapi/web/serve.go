package web

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"runtime/debug"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web/traffic"
)

// Serve wraps a handler with panic recovery, error responses, metrics and the access log.
// It replaces a middleware chain, so hot routes pay only for what they use.
func (s *Server) Serve(r Route) gin.HandlerFunc {
	m := s.metrics.forRoute(r.Method, r.Path)
	return func(c *gin.Context) {
		start := time.Now()
		s.metrics.inFlight.Inc()
		series := s.chooseSeries(c, r.operation)
		outcome := traffic.Answered
		defer func() {
			s.metrics.inFlight.Dec()
			s.recovered(c, recover())
			elapsed := time.Since(start)
			m.observe(c.Writer.Status(), elapsed)
			series.Finish(outcome, c.Writer.Status(), elapsed)
			s.logAccess(c, r.Path, elapsed)
		}()
		rep, err := s.run(c, r)
		if err != nil {
			outcome = traffic.Failed(c.Request.Context())
			s.fail(c, r, err)
			return
		}
		s.succeed(c, r, rep)
	}
}

// run calls the handler after checking origin, deployment and role. It also requires that
// the agent has been ready once, because a partly replayed log shows outdated rows.
func (s *Server) run(c *gin.Context, r Route) (Reply, error) {
	c.Writer.Header()["X-Content-Type-Options"] = []string{"nosniff"} // or a script tag could run any response
	if c.Request.ContentLength != 0 {
		limitBody(c, bodyTimeout)
	}
	if err := FirstError(s.checkBrowser(c.Request), s.checkDeployment(c.Request), checkAgent(c.Request, &r), s.authorize(c, &r)); err != nil {
		return Reply{}, err
	}
	if r.refusesBody && !r.Compat && hasBody(c) {
		return Reply{}, wire.Errorf(wire.CodeInvalidArgument, "this route takes no body: give its parameters in the URL, as /openapi.json lists them")
	}
	if !r.Early {
		if err := s.CheckReady(); err != nil {
			return Reply{}, err
		}
		if err := s.cfg.Freshen(c, r); err != nil {
			return Reply{}, err
		}
	}
	rep, err := r.Handle(c)
	if r.Method == http.MethodGet && !rep.Written && Revoked(c).Err() != nil { // a query can block for minutes
		err = FirstError(s.authorize(c, &r), err)
	}
	return rep, err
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

func (s *Server) logAccess(c *gin.Context, path string, elapsed time.Duration) {
	log := s.cfg.Logger
	if ctx := c.Request.Context(); log.Enabled(ctx, slog.LevelDebug) {
		log.LogAttrs(ctx, slog.LevelDebug, "request", slog.String("method", c.Request.Method), slog.String("route", path),
			slog.Int("status", c.Writer.Status()), slog.Duration("took", elapsed), slog.String("from", c.Request.RemoteAddr), tokenAttr(c))
	}
}

// fail sends the response for every error that a handler returns.
func (s *Server) fail(c *gin.Context, r Route, err error) {
	if c.Writer.Written() {
		s.cfg.Logger.Debug("response was truncated", "route", r.Path, "err", err)
		return
	}
	e := s.ToWire(c, err)
	if e.Code == wire.CodeUnavailable && e.RetryAfter == 0 && s.cfg.Stopping.Err() != nil {
		retryable := *e // another agent, or this one after its restart, can serve it
		retryable.RetryAfter = time.Second
		e = &retryable
	}
	writeFailure(c, e)
	LingerAfterRefusal(c.Writer, c.Request, c.Writer.Status())
}

// ToWire converts err to a wire error. An error without a code is a server bug, and its
// text goes only to the log.
func (s *Server) ToWire(c *gin.Context, err error) *wire.Error {
	return s.toWire(err, c.Request.Method, c.FullPath())
}

func (s *Server) toWire(err error, method, route string) *wire.Error {
	var e *wire.Error
	switch {
	case errors.As(err, &e):
		return s.cfg.Advice.AddressError(wire.AsError(err))
	case errors.Is(err, context.DeadlineExceeded):
		return wire.Errorf(wire.CodeTimeout, "the request timed out")
	case errors.Is(err, context.Canceled):
		return RetryableError(wire.CodeUnavailable, "the request was canceled, or the agent is stopping")
	}
	s.cfg.Logger.Error("request failed", "method", method, "route", route, "err", err)
	return internalFault()
}

// OpenStream admits a response that has no end, such as events or frames. The caller calls
// done when it is over.
//
// Errors: ErrOverloaded.
func (s *Server) OpenStream() (done func(), err error) {
	reserved, err := s.streams.Take(1)
	if err != nil {
		return nil, err
	}
	s.metrics.streams.Inc()
	return func() { s.metrics.streams.Dec(); reserved.Release() }, nil
}
