package control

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
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/raftstore/state"
)

// catchUpTimeout limits the time to fetch the leader's index and apply the log up to that
// index.
const catchUpTimeout = 5 * time.Second

// ViewQuery evaluates a query on one view of the store. An error is also a result: a blocking
// query for a missing row waits until the row exists.
type ViewQuery func(*state.View) (any, error)

// Reads turns a store query into a handler. prepare validates the parameters. With
// ?index=N the response waits until one of the tables changes after N, or until ?wait= has
// passed. HeaderIndex gives the index for the next request.
func (s *Service) Reads(prepare func(*gin.Context) (ViewQuery, error), tables ...wire.Table) web.Handler {
	return func(c *gin.Context) (web.Reply, error) {
		ask, err := prepare(c)
		if err != nil {
			return web.Reply{}, err
		}
		after, wait, err := parseBlocking(c)
		if err != nil {
			return web.Reply{}, err
		}
		if after > 0 {
			if err := s.Follow(c.Request.Context(), after); err != nil {
				return web.Reply{}, err
			}
			if err := s.awaitChange(c.Request.Context(), ask, after, wait, tables); err != nil {
				return web.Reply{}, err
			}
		}
		v := s.cfg.Store.View()
		body, err := ask(v)
		SetIndex(c, v.Index())
		return web.Reply{Body: body}, err
	}
}

// Freshen sets HeaderStaleness. It first catches up with the leader if the client asks for
// a linearizable read (?consistent) or a minimum index (HeaderMinIndex).
func (s *Service) Freshen(c *gin.Context, r web.Route) error {
	header := c.Writer.Header()
	err := s.catchUpAsRequested(c, r) // a refusal has the header too
	header[wire.HeaderStaleness] = []string{strconv.FormatInt(s.cfg.Store.Staleness().Milliseconds(), 10)}
	return err
}

func (s *Service) catchUpAsRequested(c *gin.Context, r web.Route) error {
	ask, err := wantsConsistent(c, r)
	if err != nil {
		return err
	}
	if at := c.Request.Header[wire.HeaderMinIndex]; len(at) > 0 && (r.Compat || r.Method == http.MethodGet) {
		index, err := web.ParseUint(url.Values{wire.HeaderMinIndex: at}, wire.HeaderMinIndex, 0, 0, math.MaxUint64)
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

// wantsConsistent reports whether the request is a v1 read with ?consistent set. The
// parameter needs no value.
func wantsConsistent(c *gin.Context, r web.Route) (bool, error) {
	if r.Compat || r.Method != http.MethodGet || !strings.Contains(c.Request.URL.RawQuery, "consistent") {
		return false, nil
	}
	q, err := web.QueryOf(c)
	if err != nil {
		return false, err
	}
	return web.ParseFlag(q, "consistent")
}

// Follow catches up with the leader if index is ahead of this agent's store. That happens
// when the client got the index from a faster agent. An index that is still ahead
// afterwards belongs to an earlier incarnation of the store.
func (s *Service) Follow(ctx context.Context, index uint64) error {
	if index <= s.cfg.Store.View().Index() {
		return nil
	}
	return s.catchUpWithLeader(ctx)
}

// catchUpWithLeader waits until the store contains all acknowledged changes.
//
// Errors: caller.Err(), or ErrNoLeader with a delay after which the client may retry on
// any agent.
func (s *Service) catchUpWithLeader(caller context.Context) error {
	ctx, cancel := context.WithTimeout(caller, catchUpTimeout)
	defer cancel()
	err := s.cfg.Store.CatchUp(ctx)
	if err == nil || caller.Err() != nil {
		return err
	}
	return web.RetryableError(wire.CodeNoLeader, "the agent cannot catch up with the leader: %v", err)
}

// SetIndex sets HeaderIndex.
func SetIndex(c *gin.Context, index uint64) {
	c.Writer.Header()[wire.HeaderIndex] = []string{strconv.FormatUint(index, 10)}
}

// parseBlocking reads ?index= and ?wait=.
func parseBlocking(c *gin.Context) (after uint64, wait time.Duration, err error) {
	q, err := web.QueryOf(c)
	if q == nil || err != nil {
		return 0, 0, err
	}
	if after, err = web.ParseUint(q, "index", 0, 0, math.MaxUint64); err != nil {
		return 0, 0, err
	}
	wait, err = web.ParseWait(q, web.DefaultBlock)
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
func (s *Service) awaitChange(caller context.Context, ask ViewQuery, after uint64, wait time.Duration, tables []wire.Table) error {
	p, cancel := s.newWaitContext(caller, wait)
	defer cancel()
	for {
		v := s.cfg.Store.View()
		ask(v)
		now := s.cfg.Store.View()
		if after > now.Index() || newest(now, tables) > after {
			return nil
		}
		if v.Changed(p) != nil {
			return p.endError()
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
