package client

import (
	"context"

	"github.com/framedb/framedb/internal/transfer/localconn"
)

func (c *Client) newLocalConnections() *localconn.Pool {
	return &localconn.Pool{Agent: c.localAgent, Token: c.agents.token, Patience: localconn.DefaultPatience}
}

// localAgent leaves the search for an agent to HTTP, which retries it and explains its failure.
func (c *Client) localAgent(ctx context.Context) (localconn.Agent, localconn.Guard) {
	if c.agents.chosen(ctx) == nil {
		return localconn.Agent{}, nil
	}

	agent, err := c.agents.current(ctx)
	if err != nil {
		return localconn.Agent{}, nil
	}

	guard := func(ctx context.Context) (context.Context, func()) { // only for a change that has been sent
		return c.agents.guardTransfer(ctx, agent, guardInterval, nil, func() bool { return false })
	}
	return localconn.Agent{Socket: agent.socket, Deployment: agent.deployment, MinIndex: c.written.index.Load()}, guard
}

// chosen returns the agent of the last call, or nil if that has failed. It probes no agent.
func (a *agents) chosen(ctx context.Context) *agent {
	if a.lock(ctx) != nil {
		return nil
	}
	defer a.unlock()
	return a.active
}
