package groups

import (
	"context"
	_ "embed"

	"github.com/redis/go-redis/v9"
)

//go:embed library6.lua
var library6 string

// loadLibrary6 provides the Lua library that older Go writers call in their transaction. If it
// is missing, they load it and announce afterwards. The Keeper is often faster then, and
// announces the frame without the writer's time, format and meta.
func (a *announcer) loadLibrary6(ctx context.Context, rdb *redis.Client) {
	if err := rdb.FunctionLoadReplace(ctx, library6).Err(); err != nil && ctx.Err() == nil {
		a.log.Warn("cannot load the Lua library for older writers", "err", err)
	}
}
