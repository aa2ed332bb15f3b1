package sentinel

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/resp"
)

// These errors explain a refused failover. Each is wrapped together with ErrConflict.
var (
	// ErrNoGoodReplica is returned when no replica is fit to become master.
	ErrNoGoodReplica = errors.New("no replica is fit to become master")
	// ErrInProgress is returned when a failover is under way already.
	ErrInProgress = errors.New("a failover is in progress")
)

// reportsByLatency returns the Sentinels' reports, fastest first, so that the timeouts of
// dead ones do not add up.
func (c *Client) reportsByLatency(ctx context.Context, sentinels []wire.Endpoint) []Report {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	return c.poll(ctx, sentinels, false).majority()
}

// Set changes settings of the master at one Sentinel (SENTINEL SET), such as
// "quorum" or "down-after-milliseconds"; each Sentinel has its own.
//
// Errors: ErrInvalidArgument (the Sentinel rejects the setting or value), ErrUnavailable,
// ctx.Err().
func (c *Client) Set(ctx context.Context, sentinel wire.Endpoint, options map[string]string) error {
	if len(options) == 0 {
		return nil
	}
	args := []string{"SET", wire.MasterName}
	for _, name := range slices.Sorted(maps.Keys(options)) {
		args = append(args, name, options[name])
	}
	return c.command(ctx, sentinel, args...)
}

// SetInfoPeriod sets how often one Sentinel reads INFO from the master and replicas. The
// setting lasts until that Sentinel restarts. With the default of ten seconds, a Sentinel
// chooses a master by stale offsets and misses new replicas.
//
// Errors: ErrInvalidArgument (the Sentinel is older than Redis 7.0), ErrUnavailable,
// ctx.Err().
func (c *Client) SetInfoPeriod(ctx context.Context, sentinel wire.Endpoint, period time.Duration) error {
	return c.command(ctx, sentinel, "DEBUG", "INFO-PERIOD", strconv.FormatInt(period.Milliseconds(), 10))
}

// Reset makes one Sentinel forget and rediscover the replicas and other Sentinels. It
// cannot fail over meanwhile, so reset one Sentinel at a time and only while the master is
// healthy.
//
// Errors: ErrUnavailable, ctx.Err().
func (c *Client) Reset(ctx context.Context, sentinel wire.Endpoint) error {
	return c.command(ctx, sentinel, "RESET", wire.MasterName)
}

func (c *Client) command(ctx context.Context, s wire.Endpoint, args ...string) error {
	return c.do(ctx, s, append([]string{"SENTINEL"}, args...)...)
}

func (c *Client) do(ctx context.Context, s wire.Endpoint, args ...string) error {
	cn, done, err := c.conns.acquire(c.target(s))
	if err != nil {
		return err
	}
	defer done()
	err = cn.use(ctx, func(r *resp.Conn) error {
		_, err := r.Do(args...)
		return err
	})
	return commandError(ctx, s, err)
}

// commandError wraps the error of a Sentinel command in the matching wire error.
func commandError(ctx context.Context, s wire.Endpoint, err error) error {
	switch code := resp.CodeOf(err); {
	case err == nil:
		return nil
	case code == "NOGOODSLAVE":
		return fmt.Errorf("%w: %w", wire.ErrConflict, ErrNoGoodReplica)
	case code == "INPROG":
		return fmt.Errorf("%w: %w", wire.ErrConflict, ErrInProgress)
	case code != "":
		return fmt.Errorf("%w: the Sentinel at %s says: %w", wire.ErrInvalidArgument, addr(s), err)
	case ctx.Err() != nil:
		return ctx.Err()
	}
	return unavailable("send a command to the Sentinel at "+addr(s), err)
}
