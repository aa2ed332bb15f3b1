package process

import (
	"context"
	"fmt"
	"slices"

	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/internal/appendonly"
)

// startRepaired starts a server, and first cuts a torn end off its backup. Until then, the tear
// itself records that the member should not be the master.
func (a *clusterApply) startRepaired(ctx context.Context, st launch) error {
	if st.kind == redisServer && a.spec.Backup {
		kept, err := appendonly.Repair(st.dir)
		if err != nil {
			return fmt.Errorf("cut the torn end of the backup in %s: %w", st.dir, err)
		}
		if kept != "" {
			a.log.Warn("cut the torn end of a member's backup", "cluster", a.c.name, "copy", kept)
		}
	}
	return a.start(ctx, st.server, st.conf)
}

// replaceTornMaster makes the Sentinels name a member with an intact backup, if the master's is torn
// and no Redis runs. The new claim has the newest epoch, so one Sentinel's file decides after a crash.
func (a *clusterApply) replaceTornMaster(ctx context.Context) error {
	if !a.spec.Backup || slices.ContainsFunc(a.c.members, func(m *member) bool { return a.peer(m).Running }) {
		return nil
	}

	var claims []deploy.Claim
	var epoch uint64
	saved := map[*member]sentinelState{}
	for _, m := range a.c.members {
		// startSentinels reports a file that cannot be read.
		if k, hasState, _ := readSentinelState(m.sentinel().conf()); hasState {
			saved[m], claims = k, append(claims, k.claim)
			epoch = max(epoch, k.currentEpoch, k.claim.Epoch)
		}
	}

	successor := a.successorOfTorn(claims)
	if successor == nil {
		return nil
	}
	a.log.Warn("the master's backup is torn, so another member starts as master", "member", successor.id)

	for m, k := range saved {
		s := m.sentinel()
		if err := a.stop(ctx, s); err != nil {
			return err
		}

		k.currentEpoch = epoch + 1
		k.claim = deploy.Claim{Master: a.peer(successor).Endpoint, Epoch: k.currentEpoch}
		if err := writeFile(s.conf(), sentinelConf(&a.cfg, a.passwords, s, &a.spec, k, knownMembers{})); err != nil {
			return err
		}
	}
	return nil
}

// successorOfTorn returns nil if the claimed master stays.
func (a *clusterApply) successorOfTorn(claims []deploy.Claim) *member {
	newest, agreed := deploy.NewestMaster(claims)

	var master appendonly.State
	backups := make([]appendonly.State, len(a.c.members))
	for i, m := range a.c.members {
		backups[i] = appendonly.Inspect(m.dir)
		if agreed && a.peer(m).Endpoint == newest.Master {
			master = backups[i]
		}
	}

	if i, found := appendonly.Successor(master, backups); found {
		return a.c.members[i]
	}
	return nil
}
