package frames

import (
	"context"
	_ "embed"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/framekeys"
	"github.com/framedb/framedb/internal/memory/redismaster"
	"github.com/framedb/framedb/internal/memory/resp"
)

//go:embed framedb.lua
var countScript string

//go:embed hold.lua
var holdScript string

//go:embed queue.lua
var queueScript string

//go:embed sweep.lua
var sweepScript string

const (
	fnDecrement     redismaster.Function = "decrement"
	fnPurge         redismaster.Function = "purge"
	fnRetain        redismaster.Function = "retain"
	fnTake          redismaster.Function = "take"
	fnRenew         redismaster.Function = "renew"
	fnPutBack       redismaster.Function = "put_back"
	fnRelease       redismaster.Function = "release"
	fnExpire        redismaster.Function = "lapse"
	fnLeases        redismaster.Function = "list"
	fnWaiting       redismaster.Function = "waiting"
	fnSettle        redismaster.Function = "settle"
	fnReject        redismaster.Function = "reject"
	fnDelete        redismaster.Function = "delete"
	fnDeleteOrphans redismaster.Function = "bury"
)

// countLibrary has the functions for counts, leases, queues and the sweep.
var countLibrary = &redismaster.Library{
	Name: "framedb", Version: "8",
	Script: framekeys.Script + countScript + holdScript + queueScript + sweepScript,
	Functions: []redismaster.Function{fnDecrement, fnPurge, fnRetain, fnTake, fnRenew, fnPutBack, fnRelease,
		fnExpire, fnLeases, fnWaiting, fnSettle, fnReject, fnDelete, fnDeleteOrphans},
	ReadOnly:   []redismaster.Function{fnLeases, fnWaiting},
	NeedMemory: []redismaster.Function{fnRetain, fnTake},
	Refused:    refused,
}

// refused converts the error replies of the Lua functions to wire errors.
func refused(err error) error {
	switch resp.CodeOf(err) {
	case "BADCOUNT":
		key := strings.TrimPrefix(err.Error(), "BADCOUNT ")
		return redismaster.Final(wire.InField(key, wire.Errorf(wire.CodeInvalidArgument, "the count is not an integer; nothing was changed")))
	case "LAPSED":
		return redismaster.Final(wire.InField("lease", wire.Errorf(wire.CodeConflict, "lease has expired and its frames are still being released; retry or use another lease")))
	case "FULL":
		return redismaster.Final(wire.InField("lease", wire.Errorf(wire.CodeTooLarge, "lease would hold more than %d frames; release some or use another lease", maxLeased)))
	}
	return err
}

// run calls a function of countLibrary. If repeatable is set, it retries after a lost reply.
func (c *Cluster) run(ctx context.Context, f redismaster.Function, repeatable bool, keys, args []string) (any, error) {
	return c.client().Call(ctx, countLibrary, f, repeatable, keys, args)
}
