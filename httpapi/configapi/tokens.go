package configapi

import (
	"cmp"
	"crypto/rand"
	"errors"
	"math"
	"slices"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/lib/token"
	"github.com/framedb/framedb/raftstore/state"
)

// ListTokens lists the created tokens and those of this agent's files, without their values.
func (s *Service) ListTokens(*gin.Context) (web.Reply, error) {
	list := append([]wire.ListedToken{}, s.cfg.Tokens.InFiles()...)
	for _, row := range s.cfg.Store.View().Tokens() {
		list = append(list, wire.ListedToken{Token: row.Token})
	}

	slices.SortStableFunc(list, func(a, b wire.ListedToken) int { return cmp.Compare(a.Name, b.Name) })
	return web.OK(list)
}

// CreateToken is the only route that returns a token's value.
func (s *Service) CreateToken(c *gin.Context, in *wire.TokenWithValue) (web.Reply, error) {
	complete := *in
	complete.Value = cmp.Or(in.Value, token.Prefix+rand.Text())
	if err := web.FirstError(checkMayChangeTokens(c), s.cfg.Tokens.CheckNew(complete)); err != nil {
		return web.Reply{}, err
	}

	if err := s.cfg.Control.ProposeAs(c, state.CreateToken{TokenWithValue: *in}, state.CreateToken{TokenWithValue: complete}); err != nil {
		return web.Reply{}, err
	}

	// After a retry, the store has the value of the first attempt.
	for _, row := range s.cfg.Store.View().Tokens() {
		if row.Name == in.Name {
			c.Header("Cache-Control", "no-store")
			return web.Created(row)
		}
	}
	return web.Reply{}, wire.Errorf(wire.CodeConflict, "the token %q was created, but this agent does not have it: see framedb token list", in.Name)
}

// RemoveToken removes a created token.
func (s *Service) RemoveToken(c *gin.Context) (web.Reply, error) {
	name, err := web.PathName[wire.TokenName](c, "name")
	if err := web.FirstError(checkMayChangeTokens(c), err); err != nil {
		return web.Reply{}, err
	}

	removed, index, err := control.Propose[wire.Token](s.cfg.Control, c, state.RemoveToken{Name: name})
	if err == nil {
		s.cfg.Control.WithdrawToken(c.Request.Context(), name, index)
	}

	isInFile := slices.ContainsFunc(s.cfg.Tokens.InFiles(), func(t wire.ListedToken) bool { return t.Name == name })
	if isInFile && errors.Is(err, wire.ErrNotFound) {
		err = wire.Errorf(wire.CodeConflict, "the token %q is in api_tokens_file or narrow_tokens_file: delete its line on all agents", name)
	}
	return web.Reply{Body: removed}, err
}

// WithdrawToken serves the agent that has removed a token.
func (s *Service) WithdrawToken(c *gin.Context) (web.Reply, error) {
	name, badName := web.PathName[wire.TokenName](c, "name")
	query, badQuery := web.QueryOf(c)
	index, badIndex := web.ParseUint(query, "index", 0, 1, math.MaxUint64)
	if err := web.FirstError(badName, badQuery, badIndex); err != nil {
		return web.Reply{}, err
	}

	s.cfg.Tokens.Withdraw(name, index)
	return web.OK(struct{}{})
}

// checkMayChangeTokens keeps an anonymous admin from a token, which would outlast anonymous_role and lift its limits.
func checkMayChangeTokens(c *gin.Context) error {
	if web.CallerOf(c).IsAnonymous {
		return wire.Errorf(wire.CodeForbidden, "anonymous_role does not allow changes of tokens: use an admin's token, or run this as root on an agent's machine")
	}
	return nil
}

// Login serves `framedb open`.
func (s *Service) Login(c *gin.Context) (web.Reply, error) {
	c.Header("Cache-Control", "no-store")
	login, err := s.cfg.Web.Login(c.Request)
	return web.Reply{Body: login}, err
}
