// Package groupstore keeps the queues, consumers and counts of consumer groups in Redis. Each
// method is one atomic Lua function or a few of them; group.lua describes the keys.
package groupstore

import (
	"context"
	"fmt"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/framekeys"
	"github.com/framedb/framedb/internal/memory/redismaster"
	"github.com/framedb/framedb/internal/memory/resp"
)

// Store is the consumer groups of one cluster. It is safe for concurrent use. Any method may
// return the errors of [redismaster.Client].
type Store struct{ master *redismaster.Client }

// On returns the groups of a master's cluster.
func On(master *redismaster.Client) Store { return Store{master} }

// Library has the Lua functions of the groups.
var Library = &redismaster.Library{
	Name: "framedb_groups", Version: "13", Table: "callbacks",
	Script: framekeys.Script + groupScript + patternsScript + gapsScript + resultsScript + deliverScript + pushScript + timesScript + memberScript + skipScript + runEndScript + awaitedScript + jobScript + returnedScript + runPaceScript + runScript + sourceScript + moveScript + forwardScript + orderScript + planScript,
	Functions: []redismaster.Function{FnAnnounce, fnJoin, FnAdopt, fnAwait, fnRevoke, fnAck, fnNack, fnForward, fnTendOrder, fnNoteTimes, fnTimes,
		fnLeave, fnExpire, fnEnd, fnAssign, fnList, fnRelieve, fnSkip, fnGap,
		fnTrimResults, fnSources, fnHistory, fnExport, fnImport, fnRetire, fnRecord,
		fnSubscribe, fnImpose, fnClaim, fnNeglect, fnClose, fnRemove, fnBacklogs, fnMissed, fnPosition,
		fnHold, fnOpen, fnReported, fnRun, fnRunListed, fnTendRuns, fnWitness, fnPass, fnSilence, fnRunBacklog, fnOldest},
	NeedMemory: []redismaster.Function{fnNoteTimes},
	ReadOnly:   []redismaster.Function{fnTimes, fnList, fnSources, fnExport, fnBacklogs, fnRunBacklog, fnOldest},
	Refused:    refused,
}

// call runs a function that is safe to repeat after a lost reply.
func (st Store) call(ctx context.Context, f redismaster.Function, args []string) (any, error) {
	return st.master.Call(ctx, Library, f, true, nil, args)
}

func (st Store) number(ctx context.Context, f redismaster.Function, args []string) (int, error) {
	reply, err := st.call(ctx, f, args)
	n, _ := reply.(int64)
	return int(n), err
}

// refused converts the error replies of the Lua functions to wire errors.
func refused(err error) error {
	switch resp.CodeOf(err) {
	case "GONE":
		return redismaster.Final(wire.InField("consumer", wire.Errorf(wire.CodeNotFound, "the consumer has expired: join the group again")))
	case "SUPERSEDED":
		return redismaster.Final(fmt.Errorf("%w: %w", wire.Errorf(wire.CodeUnavailable, "this connection is out of use"), ErrSuperseded))
	case "HOLDS":
		return redismaster.Final(wire.InField("take", wire.Errorf(wire.CodeTooLarge, "the consumer holds too many frames: acknowledge some first")))
	case "ENDING":
		return redismaster.Final(wire.InField("group", wire.Errorf(wire.CodeUnavailable, "the group is being removed: retry in a second")))
	case "RUNNING":
		return redismaster.Final(wire.InField("run", wire.Errorf(wire.CodeConflict, "the source has another run: wait for its end, which comes 10 s after its writer was killed")))
	case "DIFFERS":
		return redismaster.Final(conflictingSetting(err))
	}
	return err
}

// conflictingSetting names the setting on which a consumer and its group disagree, with both values.
func conflictingSetting(err error) error {
	f := strings.Fields(err.Error()) // the code, then keep_last and spread of the group and of the consumer
	if len(f) != 5 {
		return wire.AsError(err)
	}
	const text = "the group is in use with %s %v, not %v: use the same, or another group"
	if f[1] != f[3] {
		return wire.InField("keep_last", wire.Errorf(wire.CodeConflict, text, "keep_last", f[1], f[3]))
	}
	return wire.InField("spread", wire.Errorf(wire.CodeConflict, text, "spread", f[2] == "1", f[4] == "1"))
}
