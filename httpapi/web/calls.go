package web

import (
	"context"
	"log/slog"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web/traffic"
)

// Calls are the calls on an upgraded connection that stand for the requests of one route. They have its
// rights, metrics, access log and audit lines.
type Calls struct {
	server  *Server
	route   Route
	metrics routeMetrics
	id      wire.FrameDBID
	token   slog.Attr
	upgrade auditEntry // says who calls
}

// CallsOf returns nil if the token of c may not use the route. The calls end with Revoked(c).
func (s *Server) CallsOf(c *gin.Context, r Route) *Calls {
	if s.authorize(c, &r) != nil {
		return nil
	}

	return &Calls{
		server: s, route: r, metrics: s.metrics.forRoute(r.Method, r.Path),
		id: wire.FrameDBID(c.Param("framedb_id")), token: tokenAttr(c), upgrade: newAuditEntry(r, c.Request, CallerOf(c)),
	}
}

// Call is one of Calls.
type Call struct {
	*Calls
	Series *traffic.Series
	start  time.Time

	status  int // 0 unless the call counts
	outcome traffic.Outcome
}

// Begin starts a call, which the caller ends with End.
func (k *Calls) Begin() *Call {
	k.server.metrics.inFlight.Inc()
	return &Call{Calls: k, Series: k.server.cfg.Traffic.Series(k.id, traffic.REST, k.route.operation), start: time.Now()}
}

// Count makes End count the call as a request. A call that its client repeats over HTTP is counted only there.
func (call *Call) Count(outcome traffic.Outcome, status int) {
	call.outcome, call.status = outcome, status
}

// Audit writes the line of a counted call, if its route has such lines. path is that of the request for which it stands.
func (call *Call) Audit(path string) {
	if !call.server.audits(call.route) || call.status == 0 {
		return
	}

	e := call.upgrade
	e.Time, e.Path, e.Status = call.start.UTC(), path, call.status
	call.server.writeAudit(e)
}

// ToWire is that of Server.
func (call *Call) ToWire(err error) *wire.Error {
	return call.server.toWire(err, call.route.Method, call.route.Path)
}

// End ends the call.
func (call *Call) End() {
	call.server.metrics.inFlight.Dec()
	if call.status == 0 {
		return
	}

	elapsed := time.Since(call.start)
	call.metrics.observe(call.status, elapsed)
	call.Series.Finish(call.outcome, call.status, elapsed)

	if log := call.server.cfg.Logger; log.Enabled(context.Background(), slog.LevelDebug) {
		log.Debug("request", "method", call.route.Method, "route", call.route.Path, "status", call.status, "took", elapsed,
			"from", "local connection", call.token)
	}
}

// Pace gives one transfer on an upgraded connection the time that it has over HTTP.
type Pace struct{ allowance allowance }

// NewPace returns the pace of a transfer that begins.
func NewPace() *Pace { return &Pace{newAllowance()} }

// Move calls move, which must fail at its deadline.
func (p *Pace) Move(move func(deadline time.Time) (int, error)) (int, error) {
	start := time.Now()
	n, err := move(p.allowance.deadline(start))
	p.allowance.update(n, time.Since(start))
	return n, err
}
