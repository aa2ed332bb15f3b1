package soak

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// What operators do while programs work, and a Redis that is full. Nothing that
// was acknowledged may be lost by any of it: none of these begins an era.

// failover changes the master in the planned way; to is empty for any other
// member. It is asked for until it is done, as members may be down or syncing.
func (b *bed) failover(ctx context.Context, to wire.FrameDBID) error {
	return eventually("a planned failover to "+string(to), patience, func() error {
		before, err := b.api.Cluster(ctx, "c")
		if err != nil {
			return err
		}
		if to != "" && before.Status.Master == to {
			return nil
		}
		after, err := b.api.FailoverCluster(ctx, "c", to, 30*time.Second)
		if err == nil && after.Status.Master == before.Status.Master {
			err = errors.New("the master is the same")
		}
		return err
	})
}

// restartMaster has the master restart, and be master again at the same address:
// it hands over, ends, comes back as a replica, and gets the lead again.
func (b *bed) restartMaster(ctx context.Context) error {
	row, err := b.api.Cluster(ctx, "c")
	if err != nil {
		return err
	}
	pid, err := b.masterPID(ctx)
	if err != nil {
		return err
	}
	if err := b.failover(ctx, ""); err != nil {
		return err
	}
	err = eventually("the client follows the failover", patience, func() error {
		now, err := b.masterPID(ctx)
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
	b.stats.restarts.Add(1)
	return b.failover(ctx, row.Status.Master)
}

// fill has the master refuse what needs memory for a while, as one that is full
// does.
func (b *bed) fill(ctx context.Context, while time.Duration) error {
	rdb, err := b.cluster.Redis(ctx)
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
	b.stats.full.Add(1)
	<-time.After(while)
	return rdb.ConfigSet(ctx, "maxmemory", before["maxmemory"]).Err()
}

// gossip is the encryption of two agents, whose keys change while they run.
type gossip struct {
	files []string // of the agents
	nodes []*node
	key   int // the one that encrypts
}

// write gives an agent keys, the first one to encrypt with. It replaces the file
// whole.
func (g *gossip) write(agent int, keys ...int) error {
	var text strings.Builder
	for _, key := range keys {
		fmt.Fprintln(&text, base64.StdEncoding.EncodeToString([]byte(fmt.Sprintf("%032d", key))))
	}
	file := g.files[agent]
	return errors.Join(os.WriteFile(file+".new", []byte(text.String()), 0o600), os.Rename(file+".new", file))
}

// change goes from one key to the next, agent by agent, as the documentation has
// it. Each step waits until the agent has read its file.
func (g *gossip) change() error {
	old, next := g.key, g.key+1
	for _, step := range [][]int{{old, next}, {next, old}, {next}} {
		for i, n := range g.nodes {
			n.log.readKeys.Store(false)
			if err := g.write(i, step...); err != nil {
				return err
			}
		}
		for i, n := range g.nodes {
			if err := eventually(fmt.Sprintf("agent %d has the keys %v", i, step), patience, n.hasKeys); err != nil {
				return err
			}
		}
	}
	g.key = next
	return nil
}

// hasKeys returns nil if the agent has read the file since it was written: it
// does so every 5 s, and tells.
func (n *node) hasKeys() error {
	if !n.log.readKeys.Load() {
		return errors.New("it has not read them yet")
	}
	return nil
}

// together returns nil when both agents see each other, and the cluster is where
// it was: nobody took it over.
func (b *bed) together(ctx context.Context) error {
	err := eventually("both agents are alive", patience, func() error {
		status, err := b.api.Status(ctx)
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
	row, err := b.api.Cluster(ctx, "c")
	if err == nil && (row.Status.Owner != b.name || row.Status.OwnerEpoch != 1) {
		err = fmt.Errorf("VIOLATION: %s took the cluster over from a healthy agent (epoch %d)", row.Status.Owner, row.Status.OwnerEpoch)
	}
	return err
}
