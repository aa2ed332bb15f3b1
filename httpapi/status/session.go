package status

import (
	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
)

// session describes the caller and the agent, so that a user interface knows which actions
// to offer.
type session struct {
	Node    wire.NodeName `json:"node"`
	Version string        `json:"version"`
	// Tokens is true if the caller has sent a token, or would need one over TCP.
	Tokens bool `json:"tokens"`
	// Name is the token's name, or empty if the caller needs no token.
	Name string `json:"name,omitempty"`
	Role string `json:"role"`
	// Sources has the patterns of a narrow token, and is nil for any other.
	Sources []string `json:"sources,omitzero"`
	// Instances has the patterns of instances that a narrow token has.
	Instances []string `json:"instances,omitempty"`
	// Personal is true for a user's own agent.
	Personal bool `json:"personal,omitempty"`
	// S3URL is the agent's S3 endpoint, if it has one.
	S3URL string `json:"s3_url,omitempty"`
}

func (s *Service) Session(c *gin.Context) (web.Reply, error) {
	caller := web.CallerOf(c)
	answer := session{Node: s.cfg.Node, Version: s.cfg.Version, Name: caller.Name, Role: caller.Role.String(), S3URL: s.cfg.S3URL}
	answer.Tokens = c.GetHeader(web.Authorization) != "" || !s.cfg.Tokens.AdmitsWithoutToken()
	answer.Personal = s.cfg.IsPersonal
	if caller.Scope != nil {
		answer.Sources = append([]string{}, caller.Scope.Sources()...)
		answer.Instances = caller.Scope.Instances()
	}
	return web.OK(answer)
}
