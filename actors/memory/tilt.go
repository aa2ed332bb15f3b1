package memory

import (
	"context"
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/redisinfo"
)

// readySentinels returns the Sentinels that would begin a failover at once.
//
// A Sentinel that was blocked for 2 s, as by a slow DNS query, is in TILT mode for 30 s. It accepts
// a request for a failover, but promotes only afterwards, when the master's write pause is long over.
//
// Errors: ErrUnavailable if there is none.
func (c *Conns) readySentinels(ctx context.Context, sentinels []wire.Endpoint) ([]wire.Endpoint, error) {
	ready := slices.DeleteFunc(slices.Clone(sentinels), func(e wire.Endpoint) bool {
		return redisinfo.Field(c.At(e).Info(ctx, "sentinel").Val(), "sentinel_tilt") != "0"
	})
	if len(ready) == 0 {
		return nil, wire.Errorf(wire.CodeUnavailable, "the Sentinels have stalled, and need 30 s to recover; the failover starts then")
	}
	return ready, nil
}
