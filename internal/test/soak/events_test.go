package soak

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// This file simulates operator actions and a full Redis. These events must not lose
// acknowledged writes, so they do not increment fixture.era.

// failover performs a planned failover. If to is empty, any replica may be chosen. It
// retries until it succeeds, because members may be down or syncing.
func (fx *fixture) failover(ctx context.Context, to wire.FrameDBID) error {
	return eventually("a planned failover to "+string(to), waitTimeout, func() error {
		before, err := fx.api.Cluster(ctx, "c")
		if err != nil {
			return err
		}
		if to != "" && before.Status.Master == to {
			return nil
		}
		after, err := fx.api.FailoverCluster(ctx, "c", to, 30*time.Second)
		if err == nil && after.Status.Master == before.Status.Master {
			err = errors.New("the master is the same")
		}
		return err
	})
}

// restartMaster fails over, restarts the former master as a replica, and promotes it again
// at the same address.
func (fx *fixture) restartMaster(ctx context.Context) error {
	row, err := fx.api.Cluster(ctx, "c")
	if err != nil {
		return err
	}
	pid, err := fx.masterPID(ctx)
	if err != nil {
		return err
	}
	if err := fx.failover(ctx, ""); err != nil {
		return err
	}
	err = eventually("the client follows the failover", waitTimeout, func() error {
		now, err := fx.masterPID(ctx)
		if now == pid {
			return fmt.Errorf("process %d is still its master", pid)
		}
		return err
	})
	if err != nil {
		return err
	}
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
		return err
	}
	fx.stats.restarts.Add(1)
	return fx.failover(ctx, row.Status.Master)
}

// fill makes the master refuse writes for a while, as if its memory were full.
func (fx *fixture) fill(ctx context.Context, while time.Duration) error {
	rdb, err := fx.cluster.Redis(ctx)
	if err != nil {
		return err
	}
	before, err := rdb.ConfigGet(ctx, "maxmemory").Result()
	if err != nil {
		return err
	}
	if err := rdb.ConfigSet(ctx, "maxmemory", "1mb").Err(); err != nil {
		return err
	}
	fx.stats.full.Add(1)
	<-time.After(while)
	return rdb.ConfigSet(ctx, "maxmemory", before["maxmemory"]).Err()
}

// together returns nil if both agents see each other and the cluster's owner has not
// changed.
func (fx *fixture) together(ctx context.Context) error {
	err := eventually("both agents are alive", waitTimeout, func() error {
		status, err := fx.api.Status(ctx)
		if err != nil {
			return err
		}
		if alive := slices.DeleteFunc(status.Members, func(m wire.Member) bool { return !m.Alive }); len(alive) != 2 {
			return fmt.Errorf("%d are: %v", len(alive), status.Degraded)
		}
		return nil
	})
	if err != nil {
		return err
	}
	row, err := fx.api.Cluster(ctx, "c")
	if err == nil && (row.Status.Owner != fx.Name || row.Status.OwnerEpoch != 1) {
		err = fmt.Errorf("VIOLATION: %s took the cluster over from a healthy agent (epoch %d)", row.Status.Owner, row.Status.OwnerEpoch)
	}
	return err
}
