package httpapi

import (
	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
)

// session describes the caller and the agent, so that a user interface knows which actions
// to offer.
type session struct {
	Node    wire.NodeName `json:"node"`
	Version string        `json:"version"`
	// Tokens is true if the agent requires API tokens. Otherwise every caller is an admin.
	Tokens bool `json:"tokens"`
	// Name is the token's name, or empty if the caller needs no token.
	Name string `json:"name,omitempty"`
	Role string `json:"role"`
}

func (s *Server) v1Session(c *gin.Context) (reply, error) {
	who := caller{role: admin}
	if s.cfg.Tokens != nil {
		var err error
		if who, err = s.cfg.Tokens.callerOf(c.Request); err != nil {
			return reply{}, err
		}
	}
	return ok(session{Node: s.cfg.Node, Version: s.cfg.Version, Tokens: s.cfg.Tokens != nil, Name: who.name, Role: who.role.String()})
}
