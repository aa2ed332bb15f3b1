package client

import (
	"context"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/routing/pool"
)

// SetSilence changes how long c lets an event stream be silent.
func SetSilence(c *Client, d time.Duration) { c.maxSilence = d }

// Addresses returns the addresses that a client starts with.
func (c Config) Addresses() []string { return c.addresses() }

// Locate returns the location of an instance.
func (c *Client) Locate(ctx context.Context, id wire.FrameDBID) (pool.Place, error) {
	return c.locations.Locate(ctx, id)
}

// KeepLocation keeps the cached location of an instance from expiring.
func KeepLocation(c *Client, id wire.FrameDBID) {
	at := c.locations.entry(id)
	at.mu.Lock()
	defer at.mu.Unlock()
	at.fetched = time.Now().Add(24 * time.Hour)
}

// ExpireLocation makes the next call refresh the location of an instance.
func ExpireLocation(c *Client, id wire.FrameDBID) { c.locations.Doubt(id) }

// Passwords returns those with which the client connects to a persistent instance.
func Passwords(ctx context.Context, c *Client, id wire.FrameDBID) ([]string, error) {
	return c.passwordsOf(ctx, id)
}
