package instance

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/sentinel"
	"github.com/framedb/framedb/client/wire"
)

// How long a master that is replaced holds its writes back. The pause ends when
// it follows its successor.
const (
	// failoverBegins is for a failover that may still be given up.
	failoverBegins = 3 * time.Second
	// handover is for one that was planned or has a successor already. Sentinel
	// needs one to three seconds; if no agent does it, it takes 8 s to tell the old
	// master.
	handover = 10 * time.Second
	// catchUp is how long replicas have for the last writes, which they mostly have
	// within a millisecond.
	catchUp = time.Second
)

// failover has one of the Sentinels start a failover. A living master holds its
// writes from before, so that its successor has them all.
func (w *worker) failover(ctx context.Context, a Failover) error {
	if a.Pause.Port == 0 {
		return w.cfg.Sentinels.FailoverAsAgent(ctx, a.Sentinels)
	}
	master := w.cfg.Record.conns.At(a.Pause)
	if err := pauseWrites(ctx, master, handover); err != nil {
		return fmt.Errorf("hold writes on %s: %w", address(a.Pause), plain(err))
	}
	err := w.caughtUp(ctx, a)
	if err == nil && a.Fence {
		err = fence(ctx, master)
	}
	if err == nil {
		err = w.cfg.Sentinels.FailoverAsAgent(ctx, a.Sentinels)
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

// holdWrites pauses the writes of a master. A replica would hold back what it is
// sent, too: one that has become a replica by now goes on.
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

// caughtUp waits until all heirs have what the paused master took.
func (w *worker) caughtUp(ctx context.Context, a Failover) error {
	ctx, cancel := context.WithTimeout(ctx, catchUp)
	defer cancel()
	offset := func(e wire.Endpoint) (int64, error) {
		info, err := w.askRedis(ctx, e, []string{priorityName})
		return info.Offset, err
	}
	all, err := offset(a.Pause)
	if err != nil {
		return err
	}
	again := time.NewTicker(10 * time.Millisecond)
	defer again.Stop()
	for _, heir := range a.Heirs {
		for {
			has, err := offset(heir)
			if err != nil {
				return err
			}
			if has >= all {
				break
			}
			select {
			case <-again.C:
			case <-ctx.Done():
				return wire.Errorf(wire.CodeUnavailable, "%s lacks %d bytes of what the master took %v ago", address(heir), all-has, catchUp)
			}
		}
	}
	return nil
}

// follow does to a former master what Sentinel does to it some seconds later:
// its clients are disconnected, so that they ask for the new one. Those whose
// writes were held first get READONLY, which tells them that nothing was written.
func (w *worker) follow(ctx context.Context, a Follow) error {
	old := w.cfg.Record.conns.At(a.Redis)
	if _, err := old.TxPipelined(ctx, func(p redis.Pipeliner) error {
		p.Do(ctx, "REPLICAOF", a.Master.Host, strconv.Itoa(a.Master.Port))
		p.Do(ctx, "CLIENT", "UNPAUSE")
		return nil
	}); err != nil {
		return plain(err)
	}
	_, err := old.Pipelined(ctx, func(p redis.Pipeliner) error {
		p.Do(ctx, "CLIENT", "KILL", "TYPE", "normal")
		p.Do(ctx, "CLIENT", "KILL", "TYPE", "pubsub")
		p.Do(ctx, "CONFIG", "REWRITE")
		return nil
	})
	return plain(err)
}
