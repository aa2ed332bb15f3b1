package control

import (
	"context"
	"errors"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/raftstore/state"
)

// await waits until done returns true or p ends.
func (s *Service) await(p waitContext, done func(*state.View) bool) error {
	for {
		v := s.cfg.Store.View()
		if done(v) {
			return nil
		}
		if v.Changed(p) != nil {
			return p.endError()
		}
	}
}

// Explain returns an error that says why p ended. If p has not ended, it returns err.
func (p waitContext) Explain(err error, name wire.ClusterName) error {
	switch {
	case p.endError() != nil:
		return p.endError()
	case errors.Is(p.Err(), context.DeadlineExceeded):
		return wire.Errorf(wire.CodeTimeout, "cluster %q has no new master yet: see framedb cluster info %s, then retry", name, name)
	case p.Err() != nil:
		return wire.Errorf(wire.CodeUnavailable, "the agent is stopping")
	}
	return err
}

// WaitContextOf returns the context in which a request waits for its change to take effect.
// ?wait= sets the timeout.
func (s *Service) WaitContextOf(c *gin.Context) (waitContext, context.CancelFunc, error) {
	q, err := web.QueryOf(c)
	if err != nil {
		return waitContext{}, nil, err
	}
	wait, err := web.ParseWait(q, web.DefaultWait)
	if err != nil {
		return waitContext{}, nil, err
	}
	p, cancel := s.newWaitContext(c.Request.Context(), wait)
	return p, cancel, nil
}

// Unfinished returns the ErrTimeout of a request whose change has not taken effect within ?wait=, or nil
// for wait=0. kind is the noun of the command line.
func Unfinished(c *gin.Context, kind, name string, phase wire.Phase, reason string) error {
	progress := string(phase)
	if reason != "" {
		progress += ": " + reason
	}
	return timedOut(c, kind, name, "is not ready yet ("+progress+")")
}

// Unremoved is like Unfinished, for a removal.
func Unremoved(c *gin.Context, kind, name string) error {
	return timedOut(c, kind, name, "is still being removed")
}

func timedOut(c *gin.Context, kind, name, state string) error {
	if !waits(c) {
		return nil
	}
	return wire.Errorf(wire.CodeTimeout, "%s %q %s; the work continues: see framedb %[1]s info %[2]s", kind, name, state)
}

// waits is false for ?wait=0. WaitContextOf has checked the parameter.
func waits(c *gin.Context) bool {
	wait, _ := web.ParseWait(c.Request.URL.Query(), web.DefaultWait)
	return wait > 0
}

// waitContext is the context of a blocking request. It ends on timeout, on shutdown, or when the
// client disconnects.
type waitContext struct {
	context.Context
	caller context.Context
}

func (s *Service) newWaitContext(caller context.Context, wait time.Duration) (waitContext, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(caller, wait)
	stop := context.AfterFunc(s.cfg.Stopping, cancel)
	return waitContext{ctx, caller}, func() { stop(); cancel() }
}

// endError returns the error for an ended pause, which is nil unless the client has
// disconnected.
func (p waitContext) endError() error { return p.caller.Err() }
