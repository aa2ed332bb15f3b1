package client

import (
	"context"
	"net/http"

	"github.com/framedb/framedb/client/wire"
)

const tokensPath = "/v1/tokens"

// CreateToken creates an API token, which all agents accept at once. No other call returns its value.
//
// Errors: ErrInvalidArgument, ErrAlreadyExists (the name or the value is in use), ErrOutcomeUnknown.
func (c *Client) CreateToken(ctx context.Context, in wire.TokenWithValue) (wire.TokenWithValue, error) {
	return doJSON[wire.TokenWithValue](ctx, c, newRequest(http.MethodPost, tokensPath).json(in))
}

// Tokens returns the API tokens by name, without their values.
func (c *Client) Tokens(ctx context.Context) ([]wire.ListedToken, error) {
	return doJSON[[]wire.ListedToken](ctx, c, newRequest(http.MethodGet, tokensPath).with("consistent", "true"))
}

// RemoveToken removes an API token. The agents disconnect the consumers and streams that use it.
//
// Errors: ErrNotFound, ErrConflict (the token is in a file), ErrOutcomeUnknown.
func (c *Client) RemoveToken(ctx context.Context, name wire.TokenName) (wire.Token, error) {
	return doJSON[wire.Token](ctx, c, newRequest(http.MethodDelete, tokensPath).at(name))
}

// Login returns a temporary token with this client's rights, for a browser. If the client has no token
// itself, the login is valid only at the agent that has issued it, until that agent restarts.
//
// Errors: ErrForbidden (this client's token is a login).
func (c *Client) Login(ctx context.Context) (wire.Login, error) {
	return doJSON[wire.Login](ctx, c, newRequest(http.MethodPost, "/v1/login"))
}
