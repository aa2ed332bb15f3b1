package storage

import (
	"context"
	"encoding/json"
	"net/http"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/httpapi/web"
)

// checkRole refuses a caller whose role is too low, before a command counts, asks or sends many objects.
// It returns nil if the role is unknown, because the agent checks each request anyway.
func checkRole(ctx context.Context, s *command.Session, needed web.Role) error {
	caller, isKnown := callerOf(ctx, s)
	if !isKnown || caller.Role >= needed {
		return nil
	}
	return caller.Lacks(needed)
}

// checkWriter is checkRole for a change of count objects. A single object gets the agent's own refusal,
// and a direct connection to a database has no role.
func checkWriter(ctx context.Context, s *command.Session, at command.ObjectStore, count int) error {
	if count <= 1 || at.REST == nil {
		return nil
	}
	return checkRole(ctx, s, web.Writer)
}

// callerOf asks the agent for the caller's token and role.
func callerOf(ctx context.Context, s *command.Session) (caller web.Caller, isKnown bool) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, command.AnyAgent+"/v1/session", nil)
	if err != nil {
		return caller, false
	}
	response, err := s.TransferClient().Do(request)
	if err != nil {
		return caller, false
	}
	defer response.Body.Close()

	var session struct{ Name, Role string }
	if response.StatusCode != http.StatusOK || json.NewDecoder(response.Body).Decode(&session) != nil {
		return caller, false
	}

	for role := web.Consumer; role <= web.Admin; role++ {
		if role.String() == session.Role {
			return web.Caller{Name: session.Name, Role: role, IsAnonymous: session.Name == ""}, true
		}
	}
	return caller, false
}
