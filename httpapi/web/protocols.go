package web

import (
	"log/slog"
	"net/http"
	"time"
)

// The methods in this file give the S3 endpoint what Serve and Audited do for a route.

// Track counts a request in the metrics and the access log. The caller calls done when the
// request is over. method and route must come from a fixed set.
func (s *Server) Track(r *http.Request) (done func(method, route, token string, status int)) {
	start := time.Now()
	s.metrics.inFlight.Inc()
	return func(method, route, token string, status int) {
		s.metrics.inFlight.Dec()
		elapsed, m := time.Since(start), s.metrics.forRoute(method, route)
		m.observe(status, elapsed)
		s.cfg.Logger.LogAttrs(r.Context(), slog.LevelDebug, "request", slog.String("method", r.Method), slog.String("route", route),
			slog.Int("status", status), slog.Duration("took", elapsed), slog.String("from", r.RemoteAddr), slog.String("token", token))
	}
}

// Audit writes a request to the audit log, if there is one.
func (s *Server) Audit(r *http.Request, token string, request map[string]any, status int) {
	if s.cfg.AuditFile != "" {
		s.writeAudit(auditEntry{Time: time.Now().UTC(), Token: token, From: r.RemoteAddr, Method: r.Method, Path: r.URL.Path, Request: request, Status: status})
	}
}

// CheckBrowser refuses a request that another web site sends through a visitor's browser.
// ownHost is true if the caller knows the request's host name as one of the agent's.
func (s *Server) CheckBrowser(r *http.Request, ownHost bool) error {
	if ownHost && s.origin.Check(r) == nil {
		return nil
	}
	return s.checkBrowser(r)
}

// CheckReady returns an error until the agent has been ready once.
func (s *Server) CheckReady() error {
	if s.wasReady.Load() {
		return nil
	}
	err := s.cfg.Ready()
	if _, later := err.(interface{ WasReady() }); later {
		err = nil
	}
	if err == nil {
		s.wasReady.Store(true)
	}
	return err
}
