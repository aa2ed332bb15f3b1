package web

import (
	"net/http"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/peerauth"
)

// agentName stands in the audit log for another agent that asks for itself.
const agentName = "(agent)"

// Forward names the caller of from in out, a request to another agent. That agent needs no token then, and
// allows what the caller may do.
func (t *Tokens) Forward(out, from *http.Request) {
	caller, _ := t.CallerOf(from) // a caller whose token was just removed has no role

	named := peerauth.Caller{Name: caller.Name, Role: caller.Role.String()}
	if s := caller.Scope; s != nil {
		named.Patterns = &peerauth.Patterns{Sources: s.sources, Instances: s.instances, Groups: s.groups}
	}
	peerauth.OnBehalfOf(out, named)
}

// agentGrant returns the caller of a request that has come from another agent.
func agentGrant(r *http.Request) (g *grant, isFromAgent bool) {
	named, isFromAgent := peerauth.CallerOf(r)
	if !isFromAgent {
		return nil, false
	}

	caller := Caller{Name: agentName, Role: Admin}
	if named != nil {
		caller = Caller{Name: named.Name, Role: roleNames[named.Role]}
		if p := named.Patterns; p != nil {
			caller.Scope = &Scope{sources: p.Sources, instances: p.Instances, groups: p.Groups}
		}
	}
	return grantFor(caller), true
}

// checkAgent guards the routes of [Route.OnlyForAgents].
func checkAgent(r *http.Request, route *Route) error {
	if !route.onlyAgents {
		return nil
	}

	if named, isFromAgent := peerauth.CallerOf(r); !isFromAgent || named != nil {
		return wire.Errorf(wire.CodeForbidden,
			"only agents use this route: programs use /v1/framedbs/ID/objects, and workers /v1/jobs/BUCKET/NAME/work")
	}
	return nil
}
