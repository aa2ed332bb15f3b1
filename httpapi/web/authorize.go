package web

import (
	"context"
	"log/slog"
	"net/http"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
)

// grantKey is the context key of the token that a request was admitted with.
const grantKey = "grant"

// authorize checks the caller's role and scope, and records the token for the handler.
//
// Errors: ErrUnauthorized, ErrForbidden.
func (s *Server) authorize(c *gin.Context, r *Route) error {
	if r.Role == Anyone {
		return nil
	}
	g, err := s.cfg.Tokens.authenticate(c.Request)
	if err != nil {
		return err
	}
	c.Set(grantKey, g)
	switch {
	case r.Role == 0:
		return wire.Errorf(wire.CodeForbidden, "this route names no role, so it is closed")
	case g.Role < r.Role && (g.IsAnonymous || g.Role != Consumer || !r.consumers):
		return g.Lacks(r.Role)
	case g.Scope == nil:
		return nil
	case r.narrow == nil:
		return wire.Errorf(wire.CodeForbidden, "the token %q is narrow, and this route is not limited to its sources and instances", Clip(g.Name))
	}
	return r.narrow(c, g.Scope)
}

// Lacks returns the refusal of a caller whose role is too low.
func (c Caller) Lacks(needed Role) error {
	if c.IsAnonymous {
		return wire.Errorf(wire.CodeForbidden, "this needs a token with the role %s, and %s: %s", needed, c.Describe(), MakeToken)
	}
	return wire.Errorf(wire.CodeForbidden, "this needs the role %s, and %s", needed, c.Describe())
}

func grantOf(c *gin.Context) *grant {
	if g, found := c.Get(grantKey); found {
		return g.(*grant)
	}
	return &grant{valid: context.Background()}
}

// ScopeOf returns the patterns of the request's token, or nil if it is not narrow.
func ScopeOf(c *gin.Context) *Scope { return grantOf(c).Scope }

// CallerOf returns the admitted caller. It is zero on a route for anyone.
func CallerOf(c *gin.Context) Caller { return grantOf(c).Caller }

// RoleOf returns the role of the admitted caller.
func (s *Server) RoleOf(c *gin.Context) Role { return grantOf(c).Role }

// tokenAttr returns the name of the request's token as a log attribute.
func tokenAttr(c *gin.Context) slog.Attr { return slog.String("token", grantOf(c).Name) }

// Revoked returns a context that ends when the request's token is removed, loses its role or
// gets other patterns. Its cause is the error for the client. A handler whose request has no
// end must stop then.
func Revoked(c *gin.Context) context.Context { return grantOf(c).valid }

// IsNarrow reports whether r carries a narrow token. It is for routes that need no token.
func (s *Server) IsNarrow(r *http.Request) bool {
	caller, _ := s.cfg.Tokens.CallerOf(r)
	return caller.Scope != nil
}
