package memory

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/memory/sentinel"
)

// These constants limit how long writes are paused on a master that is being replaced. The
// pause ends early when the master becomes a replica of its successor.
const (
	// failoverStarting applies to a failover that may still be aborted.
	failoverStarting = 3 * time.Second
	// handover applies to a planned failover, or once a successor exists. Sentinel needs one
	// to three seconds to promote, and 8 s to demote the old master if no agent does.
	handover = 10 * time.Second
	// catchUp is how long replicas may take to receive the last writes. They usually need a
	// millisecond.
	catchUp = time.Second
)

// failover asks one Sentinel to start a failover. It first pauses writes on a running
// master, so that the successor has them all.
func (w *worker) failover(ctx context.Context, a Failover) error {
	if a.Pause.Port == 0 {
		return w.cfg.Sentinels.FailoverAsAgent(ctx, a.Sentinels)
	}

	sentinels, err := w.cfg.Record.conns.readySentinels(ctx, a.Sentinels)
	if err != nil {
		return err
	}

	master := w.cfg.Record.conns.At(a.Pause)
	if err := pauseWrites(ctx, master, handover); err != nil {
		return fmt.Errorf("hold writes on %s: %w", address(a.Pause), normalizeError(err))
	}
	err = suspendPings(ctx, master)
	if err == nil {
		err = w.caughtUp(ctx, a)
	}
	if err == nil && a.Fence {
		err = fence(ctx, master)
	}
	if err == nil {
		err = w.cfg.Sentinels.FailoverAsAgent(ctx, sentinels)
	}
	mayHaveBegun := err == nil || errors.Is(err, wire.ErrOutcomeUnknown) || errors.Is(err, sentinel.ErrInProgress)
	if !mayHaveBegun {
		master.ClientUnpause(ctx) // if this fails, the pause expires
	}
	return err
}

func pauseWrites(ctx context.Context, rdb *redis.Client, d time.Duration) error {
	return rdb.Do(ctx, "CLIENT", "PAUSE", d.Milliseconds(), "WRITE").Err()
}

// holdWrites pauses writes on a master. If the server has become a replica, holdWrites
// lifts the pause, because a pause would also block replication.
func holdWrites(ctx context.Context, rdb *redis.Client, d time.Duration) error {
	if err := pauseWrites(ctx, rdb, d); err != nil {
		return err
	}
	role, err := rdb.Do(ctx, "ROLE").Slice()
	if err == nil && len(role) > 0 && role[0] != "master" {
		return rdb.ClientUnpause(ctx).Err()
	}
	return err
}

// caughtUp waits until all heirs have reached the offset of the paused master.
func (w *worker) caughtUp(ctx context.Context, a Failover) error {
	ctx, cancel := context.WithTimeout(ctx, catchUp)
	defer cancel()
	offset := func(e wire.Endpoint) (int64, error) {
		info, err := w.queryRedis(ctx, e, []string{priorityName})
		return info.Offset, err
	}
	all, err := offset(a.Pause)
	if err != nil {
		return err
	}
	for _, nextMaster := range a.Heirs {
		for {
			reached, err := offset(nextMaster)
			if err != nil {
				return err
			}
			if reached >= all {
				break
			}
			if !retry.Sleep(ctx, 10*time.Millisecond) {
				return wire.Errorf(wire.CodeUnavailable, "%s is still %d bytes behind the master after %v", address(nextMaster), all-reached, catchUp)
			}
		}
	}
	return nil
}

// demoteFormerMaster demotes a former master, as Sentinel would some seconds later, and disconnects
// its clients so that they look up the new one. Paused writes first fail with READONLY,
// which tells clients that nothing was written.
func (w *worker) demoteFormerMaster(ctx context.Context, a Follow) error {
	old := w.cfg.Record.conns.At(a.Redis)
	if _, err := old.TxPipelined(ctx, func(p redis.Pipeliner) error {
		p.Do(ctx, "REPLICAOF", a.Master.Host, strconv.Itoa(a.Master.Port))
		p.Do(ctx, "CLIENT", "UNPAUSE")
		return nil
	}); err != nil {
		return normalizeError(err)
	}
	_, err := old.Pipelined(ctx, func(p redis.Pipeliner) error {
		p.Do(ctx, "CLIENT", "KILL", "TYPE", "normal")
		p.Do(ctx, "CLIENT", "KILL", "TYPE", "pubsub")
		p.Do(ctx, "CONFIG", "REWRITE")
		return nil
	})
	return normalizeError(err)
}
