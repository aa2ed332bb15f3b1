package web

import (
	"context"
	"net/http"

	"github.com/framedb/framedb/client/wire"
)

// Revoked returns a context that ends when the token of r is revoked or loses the role that
// it needs. Its cause is the error for the client. A handler whose request has no end must
// stop then.
func (s *Server) Revoked(r *http.Request, need Role) context.Context {
	if s.cfg.Tokens == nil || len(r.Header[Authorization]) == 0 {
		return context.Background()
	}
	g, known := s.cfg.Tokens.grantOf(r)
	if known && g.Role >= need {
		return g.valid
	}
	ended, end := context.WithCancelCause(context.Background()) // since the request began
	end(errRevoked())
	return ended
}

func errRevoked() error {
	return wire.Errorf(wire.CodeUnauthorized, "the token is unknown or revoked: ask your FrameDB operator for a valid one")
}
