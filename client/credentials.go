package client

import (
	"context"
	"errors"
	"net/http"
	"os"

	"github.com/framedb/framedb/client/wire"
)

// ownAgentDown marks the refusal of another agent than the program's own, which does not answer.
type ownAgentDown struct{ error }

func (e ownAgentDown) Unwrap() error { return e.error }

// credentials returns those of an instance, or with an empty id those of the deployment. Only the
// program's own agent gives them, and the client uses another agent for a while after a restart.
func (c *Client) credentials(ctx context.Context, id wire.FrameDBID) (wire.Credentials, error) {
	r := newRequest(http.MethodGet, credentialsPath).with("framedb_id", string(id))
	creds, err := doJSON[wire.Credentials](ctx, c, r)

	r.only = c.agents.own.Load()
	if r.only == nil || !errors.Is(err, wire.ErrForbidden) {
		return creds, err
	}
	if _, answered := r.only.freshness(ctx); !answered {
		return creds, ownAgentDown{err}
	}
	return doJSON[wire.Credentials](ctx, c, r)
}

// login is like credentials, for the client's own connections. While the program's agent is down,
// its last answer stands. Without that or a configured password, login waits for the agent.
func (c *Client) login(ctx context.Context, id wire.FrameDBID) (wire.Credentials, error) {
	pauses := newBackoff(c.cfg.RetryFor, maxPause)
	for {
		creds, err := c.credentials(ctx, id)
		if err == nil {
			c.lastCredentials.Store(id, creds)
		}
		if !errors.As(err, &ownAgentDown{}) {
			return creds, err
		}

		if last, known := c.lastCredentials.Load(id); known {
			return last.(wire.Credentials), nil
		}
		if c.cfg.hasPassword() || !pauses.next(ctx, 1, 0) {
			return creds, err
		}
	}
}

func (c Config) hasPassword() bool { return c.Password != "" || os.Getenv(EnvPasswordFile) != "" }
