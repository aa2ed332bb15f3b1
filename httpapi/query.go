package httpapi

import (
	"context"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// catchUpTimeout limits the time to fetch the leader's index and apply the log up to that
// index.
const catchUpTimeout = 5 * time.Second

// look evaluates a query on one view of the store. An error is also a result: a blocking
// query for a missing row waits until the row exists.
type look func(*state.View) (any, error)

// reads turns a store query into a handler. prepare validates the parameters. With
// ?index=N the response waits until one of the tables changes after N, or until ?wait= has
// passed. HeaderIndex gives the index for the next request.
func (s *Server) reads(prepare func(*gin.Context) (look, error), tables ...wire.Table) handler {
	return func(c *gin.Context) (reply, error) {
		ask, err := prepare(c)
		if err != nil {
			return reply{}, err
		}
		after, wait, err := blockOf(c)
		if err != nil {
			return reply{}, err
		}
		if after > 0 {
			if err := s.follow(c.Request.Context(), after); err != nil {
				return reply{}, err
			}
			if err := s.awaitChange(c.Request.Context(), ask, after, wait, tables); err != nil {
				return reply{}, err
			}
		}
		v := s.cfg.Store.View()
		body, err := ask(v)
		setIndex(c, v.Index())
		return reply{body: body}, err
	}
}

// freshen sets HeaderStaleness. It first catches up with the leader if the client asks for
// a linearizable read (?consistent) or a minimum index (HeaderMinIndex).
func (s *Server) freshen(c *gin.Context, r route) error {
	header := c.Writer.Header()
	if err := s.catchUpAsAsked(c, r); err != nil {
		return err
	}
	header[wire.HeaderStaleness] = []string{strconv.FormatInt(s.cfg.Store.Staleness().Milliseconds(), 10)}
	return nil
}

func (s *Server) catchUpAsAsked(c *gin.Context, r route) error {
	ask, err := asksConsistent(c, r)
	if err != nil {
		return err
	}
	if at := c.Request.Header[wire.HeaderMinIndex]; len(at) > 0 && (r.seed || r.method == http.MethodGet) {
		index, err := parseUint(url.Values{wire.HeaderMinIndex: at}, wire.HeaderMinIndex, 0, 0, math.MaxUint64)
		if err != nil {
			return err
		}
		ask = ask || index > s.cfg.Store.View().Index()
	}
	if !ask {
		return nil
	}
	return s.catchUpWithLeader(c.Request.Context())
}

// asksConsistent reports whether the request is a v1 read with ?consistent set. The
// parameter needs no value.
func asksConsistent(c *gin.Context, r route) (bool, error) {
	if r.seed || r.method != http.MethodGet || !strings.Contains(c.Request.URL.RawQuery, "consistent") {
		return false, nil
	}
	q, err := queryOf(c)
	if err != nil {
		return false, err
	}
	return parseFlag(q, "consistent")
}

// follow catches up with the leader if index is ahead of this agent's store. That happens
// when the client got the index from a faster agent. An index that is still ahead
// afterwards belongs to an earlier incarnation of the store.
func (s *Server) follow(ctx context.Context, index uint64) error {
	if index <= s.cfg.Store.View().Index() {
		return nil
	}
	return s.catchUpWithLeader(ctx)
}

// catchUpWithLeader waits until the store contains all acknowledged changes.
//
// Errors: caller.Err(), or ErrNoLeader with a delay after which the client may retry on
// any agent.
func (s *Server) catchUpWithLeader(caller context.Context) error {
	ctx, cancel := context.WithTimeout(caller, catchUpTimeout)
	defer cancel()
	err := s.cfg.Store.CatchUp(ctx)
	if err == nil || caller.Err() != nil {
		return err
	}
	return later(wire.CodeNoLeader, "the agent cannot catch up with the leader: %v", err)
}

func setIndex(c *gin.Context, index uint64) {
	c.Writer.Header()[wire.HeaderIndex] = []string{strconv.FormatUint(index, 10)}
}

// blockOf reads ?index= and ?wait=.
func blockOf(c *gin.Context) (after uint64, wait time.Duration, err error) {
	q, err := queryOf(c)
	if q == nil || err != nil {
		return 0, 0, err
	}
	if after, err = parseUint(q, "index", 0, 0, math.MaxUint64); err != nil {
		return 0, 0, err
	}
	wait, err = parseWait(q, defaultBlock)
	return after, wait, err
}

// awaitChange blocks until the result of ask may have changed after the given index, wait
// has passed, or the server stops. It returns an error only if the caller's context ends.
//
// It watches only the rows that ask read, so a change of one source does not wake the
// clients of another. It reads the table indexes from a second view, because reading them
// from the first would make that view watch whole tables. The second view is newer, so it
// misses no change. If the index is from an earlier incarnation of the store, awaitChange
// returns at once.
func (s *Server) awaitChange(caller context.Context, ask look, after uint64, wait time.Duration, tables []wire.Table) error {
	p, cancel := s.pause(caller, wait)
	defer cancel()
	for {
		v := s.cfg.Store.View()
		ask(v)
		now := s.cfg.Store.View()
		if after > now.Index() || newest(now, tables) > after {
			return nil
		}
		if v.Changed(p) != nil {
			return p.over()
		}
	}
}

func newest(v *state.View, tables []wire.Table) uint64 {
	var index uint64
	for _, t := range tables {
		index = max(index, v.TableIndex(t))
	}
	return index
}

// pause is the context of a blocking request. It ends on timeout, on shutdown, or when the
// client disconnects.
type pause struct {
	context.Context
	caller context.Context
}

func (s *Server) pause(caller context.Context, wait time.Duration) (pause, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(caller, wait)
	stop := context.AfterFunc(s.stopping, cancel)
	return pause{ctx, caller}, func() { stop(); cancel() }
}

// over returns the error for an ended pause, which is nil unless the client has
// disconnected.
func (p pause) over() error { return p.caller.Err() }
