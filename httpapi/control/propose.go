package control

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/lib/naming"
	"github.com/framedb/framedb/raftstore/state"
)

// proposeTimeout limits the time to apply one command, including the store's forwarding
// and retries.
const proposeTimeout = 30 * time.Second

// Propose is like change, but also waits until the local view contains the change.
func Propose[R any](s *Service, c *gin.Context, cmd state.Command) (value R, index uint64, err error) {
	if value, index, err = change[R](s, c, cmd); err != nil {
		return value, 0, err
	}
	s.catchUp(c.Request.Context(), index)
	return value, index, nil
}

// ProposeAs is like Propose, for a command that the agent has completed; see ProposeMappingAs.
func (s *Service) ProposeAs(c *gin.Context, requested, cmd state.Command) error {
	res, err := s.applyAs(c, requested, cmd)
	if err == nil {
		s.catchUp(c.Request.Context(), res.Index)
	}
	return err
}

// ProposeRowAs is like ProposeAs, and returns the command's result.
func ProposeRowAs[R any](s *Service, c *gin.Context, requested, cmd state.Command) (row R, err error) {
	res, err := s.applyAs(c, requested, cmd)
	if err != nil {
		return row, err
	}

	s.catchUp(c.Request.Context(), res.Index)
	err = json.Unmarshal(res.Value, &row)
	return row, err
}

// IsRepeated reports whether the store has the result of this request. A handler must ask before it refuses
// a request for a state which that request itself may have caused.
func (s *Service) IsRepeated(c *gin.Context, requested state.Command) bool {
	key, err := web.RequestID(c)
	if err != nil || key == "" {
		return false
	}
	id, err := commandID(key, requested)
	if err != nil {
		return false
	}

	hasRequest := func(v *state.View) bool { return v.HasRequest(id) }
	return hasRequest(s.ViewWith(c.Request.Context(), hasRequest))
}

// ProposeMapping applies a mapping command and responds with the store's encoded result.
// It waits like Propose, unless the client sends HeaderMinIndex. Such a client passes the
// indexes of its writes to its reads, so it need not wait for a follower to catch up.
func (s *Service) ProposeMapping(c *gin.Context, cmd state.Command) (web.Reply, error) {
	return s.ProposeMappingAs(c, cmd, cmd)
}

// ProposeMappingAs is like ProposeMapping, for a command that the agent has completed. A retry
// is recognized by requested, even if the agent then chooses another cluster.
func (s *Service) ProposeMappingAs(c *gin.Context, requested, cmd state.Command) (web.Reply, error) {
	res, err := s.applyAs(c, requested, cmd)
	if err != nil {
		return web.Reply{}, err
	}
	if len(c.Request.Header[wire.HeaderMinIndex]) == 0 {
		s.catchUp(c.Request.Context(), res.Index)
	}
	return web.Reply{ContentType: web.ContentJSON, Raw: res.Value}, nil
}

// change applies cmd, sets HeaderIndex and decodes the result.
func change[R any](s *Service, c *gin.Context, cmd state.Command) (value R, index uint64, err error) {
	res, err := s.apply(c, cmd)
	if err != nil {
		return value, 0, err
	}
	if len(res.Value) > 0 {
		err = json.Unmarshal(res.Value, &value)
	}
	return value, res.Index, err
}

// apply proposes cmd and sets HeaderIndex.
//
// The request ID is a hash of the Idempotency-Key and the command. A request with several
// commands can therefore be retried, and a key that is reused by mistake does not return
// another request's result.
func (s *Service) apply(c *gin.Context, cmd state.Command) (state.Result, error) {
	return s.applyAs(c, cmd, cmd)
}

// applyAs applies cmd, but derives the request ID from requested, the command before the
// server added its defaults.
func (s *Service) applyAs(c *gin.Context, requested, cmd state.Command) (state.Result, error) {
	key, err := web.RequestID(c)
	if err != nil {
		return state.Result{}, err
	}
	if err := s.checkLocal(cmd); err != nil {
		return state.Result{}, err
	}
	id, err := commandID(key, requested)
	if err != nil {
		return state.Result{}, err
	}
	res, err := s.commit(c.Request.Context(), id, cmd)
	if err != nil {
		return state.Result{}, err
	}
	c.Set(web.Changed, true)
	SetIndex(c, res.Index)
	return res, nil
}

// commit proposes cmd. id may be empty.
func (s *Service) commit(ctx context.Context, id wire.RequestID, cmd state.Command) (state.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()

	res, err := s.cfg.Store.Propose(ctx, id, cmd)
	if res.Err != nil {
		refusal := *res.Err // the original belongs to the store
		refusal.Message = naming.Reword(refusal.Message, s.cfg.Store.View().Persistent)
		return res, &refusal
	}
	if err == nil && s.cfg.Groups != nil {
		s.cfg.Groups.Committed(ctx, cmd, res.Index)
	}
	return res, err
}

// catchUp waits until the local view contains index, so that the response and the client's
// next read reflect the change. After a timeout the response may be stale, but the change
// is still committed.
func (s *Service) catchUp(ctx context.Context, index uint64) {
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	for {
		v := s.cfg.Store.View()
		if v.Index() >= index {
			return
		}
		v.WatchIndex()
		if v.Changed(ctx) != nil {
			return
		}
	}
}

func commandID(key wire.RequestID, cmd state.Command) (wire.RequestID, error) {
	if key == "" {
		return "", nil
	}
	return DerivedID(key, string(cmd.Type()), cmd)
}

// DerivedID hashes the client's key together with the content of the request.
func DerivedID(key wire.RequestID, op string, body any) (wire.RequestID, error) {
	text, err := json.Marshal(body)
	if err != nil {
		return "", err
	}
	h := sha256.New()
	for _, part := range [][]byte{[]byte(key), []byte(op), text} {
		h.Write(part)
		h.Write([]byte{0})
	}
	return wire.RequestID(hex.EncodeToString(h.Sum(nil))), nil
}
