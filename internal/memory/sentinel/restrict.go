package sentinel

import (
	"context"
	"crypto/rand"
	"fmt"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/resp"
)

// Permission says whether a Sentinel accepts a command with the deployment's
// password. The zero value means that this is unknown.
type Permission string

// The known permissions.
const (
	Allowed Permission = "allowed"
	Denied  Permission = "denied"
)

const (
	// sharedUser is the ACL user of clients that give only the password.
	sharedUser = "default"
	// failoverUser is the ACL user with which agents start failovers.
	failoverUser    = "framedb-failover"
	failoverCommand = "sentinel|failover"
)

// permissionOf reads the reply to ACL DRYRUN: OK, or the reason for a refusal.
func permissionOf(reply any) Permission {
	switch text, _ := reply.(string); text {
	case "":
		return ""
	case "OK":
		return Allowed
	}
	return Denied
}

// SetFailoverPermission allows or denies SENTINEL FAILOVER at one Sentinel for
// clients with the deployment's password, until that Sentinel restarts. It
// prevents accidents, not attacks: such clients can change the ACL as well.
// Automatic failovers are not affected.
//
// Errors: ErrInvalidArgument (the Sentinel is older than Redis 7.0), ErrUnavailable,
// ctx.Err().
func (c *Client) SetFailoverPermission(ctx context.Context, sentinel wire.Endpoint, p Permission) error {
	rule := "+" + failoverCommand
	if p == Denied {
		rule = "-" + failoverCommand
	}
	return c.do(ctx, sentinel, "ACL", "SETUSER", sharedUser, rule)
}

// FailoverAsAgent makes the first Sentinel that answers start a failover, regardless of SetFailoverPermission.
// The caller must first ensure that the master accepts no writes. The command is sent at most
// once, so that two Sentinels never promote different replicas.
//
// Errors: ErrOutcomeUnknown (a failover may have begun), ErrInProgress. After any
// other error no failover has begun.
func (c *Client) FailoverAsAgent(ctx context.Context, sentinels []wire.Endpoint) error {
	err := error(wire.Errorf(wire.CodeUnavailable, "no Sentinel is known"))
	for _, r := range c.reportsByLatency(ctx, sentinels) {
		if err = r.Err; err != nil {
			continue
		}
		var conn *resp.Conn
		if conn, err = c.dialAsAgent(ctx, r.Sentinel); err != nil {
			err = commandError(ctx, r.Sentinel, err)
			continue
		}
		end := conn.Within(ctx, queryTimeout)
		_, err = conn.Do("SENTINEL", "FAILOVER", wire.MasterName)
		end()
		conn.Close()
		if broken(err) {
			return wire.Errorf(wire.CodeOutcomeUnknown, "the Sentinel at %s did not answer the request for a failover", addr(r.Sentinel))
		}
		return commandError(ctx, r.Sentinel, err)
	}
	return fmt.Errorf("reach a Sentinel: %w", err)
}

// dialAsAgent returns a connection that is logged in as failoverUser. It sets a new
// password each time, so no password has to be stored or rotated.
func (c *Client) dialAsAgent(ctx context.Context, s wire.Endpoint) (*resp.Conn, error) {
	conn, err := dial(ctx, c.target(s), c.conns.password)
	if err != nil {
		return nil, err
	}
	password := rand.Text()
	end := conn.Within(ctx, queryTimeout)
	if _, err = conn.Do("ACL", "SETUSER", failoverUser, "reset", "on", ">"+password, "+"+failoverCommand); err == nil {
		_, err = conn.Do("AUTH", failoverUser, password)
	}
	if !end() && err == nil {
		err = ctx.Err()
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}
