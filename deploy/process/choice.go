package process

import (
	"context"
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/deploy/newest"
)

// startChosen starts the stopped members. A master's files may change between the choice and its start,
// as when an operator moves them away. So the others follow it only after a further choice.
func (a *clusterApply) startChosen(ctx context.Context) error {
	for range len(a.c.members) + 1 {
		choice, err := a.chooseMaster(ctx)
		if err != nil {
			return err
		}
		a.startSentinels(ctx, a.target())

		if !choice.Promote || !a.spec.Backup {
			a.startMembers(ctx, choice)
			break
		}

		a.startAll(ctx, a.startable(choice)) // only the master
		if !a.endpointRuns(choice.Claim.Master) {
			break
		}
	}
	return nil
}

// chooseMaster chooses the master of a cluster on one node, and prepares the servers for that choice.
func (a *clusterApply) chooseMaster(ctx context.Context) (newest.Choice, error) {
	seen := a.inspectAll(ctx)
	choice := newest.Choose(seen)

	if len(choice.Stop) > 0 {
		a.log.Warn("stopping members, because another member's data has won", "members", choice.Stop)
		if err := a.stopMembers(ctx, func(m *member) bool { return slices.Contains(choice.Stop, m.id) }); err != nil {
			return choice, err
		}
		seen = a.inspectAll(ctx)
		choice = newest.Choose(seen)
	}
	if choice.Wait != "" {
		return choice, nil
	}
	a.claims = []deploy.Claim{choice.Claim}

	// A replica that has copied nothing restarts, if it becomes the master or gets another one.
	err := a.stopMembers(ctx, func(m *member) bool {
		state := seen.Members[slices.Index(a.c.members, m)]
		return state.State == newest.Stopped && (choice.Announce || state.Addr == choice.Claim.Master)
	})
	if err == nil && choice.Announce {
		err = a.announce(ctx, choice.Claim)
	}
	return choice, err
}

// followed derives a claim from ROLE when no Sentinel runs or has saved state.
func (a *clusterApply) followed(ctx context.Context) []deploy.Claim {
	var named, members []wire.Endpoint
	for _, m := range a.c.members {
		if _, hasState, err := readSentinelState(m.sentinel().conf()); err != nil || hasState || a.running[m.sentinel().conf()] {
			return nil
		}

		members = append(members, a.peer(m).Endpoint)
		if s := m.redis(a.Driver); a.running[s.conf()] {
			master, err := a.queryMaster(ctx, s.Endpoint)
			if err != nil {
				return nil
			}
			named = append(named, master)
		}
	}

	claims := newest.Followed(named, members)
	if len(claims) > 0 {
		a.log.Warn("no Sentinel knows the master; using the one that the members follow",
			"cluster", a.c.name, "master", address(claims[0].Master))
	}
	return claims
}

func (a *clusterApply) inspectAll(ctx context.Context) newest.Cluster {
	c := newest.Cluster{Name: a.c.name, Backup: a.spec.Backup, Record: a.cfg.Records.Of(a.c.name), Claims: slices.Clone(a.claims)}
	c.SentinelUnknown = len(a.claims) < len(a.runningSentinels())

	for _, m := range a.c.members {
		seen, _ := a.inspect(ctx, m)

		// A Sentinel that does not start may be the only one that knows the latest master.
		if saved, hasState, _ := readSentinelState(m.sentinel().conf()); hasState && a.spec.Backup {
			seen.Epoch = saved.claim.Epoch
			c.Claims = append(c.Claims, saved.claim)
		}
		c.Members = append(c.Members, seen)
	}
	return c
}

// stopMembers stops the Redis of the running members that match.
func (a *clusterApply) stopMembers(ctx context.Context, match func(*member) bool) error {
	for _, m := range a.c.members {
		if s := m.redis(a.Driver); a.running[s.conf()] && match(m) {
			if err := a.stop(ctx, s); err != nil {
				return err
			}
		}
	}
	return nil
}

// announce stops the Sentinels, and writes a claim into their files. The claim has the newest epoch,
// so one Sentinel's file decides after a crash.
func (a *clusterApply) announce(ctx context.Context, claim deploy.Claim) error {
	a.log.Warn("giving the Sentinels a new master", "cluster", a.c.name, "master", address(claim.Master))

	for _, m := range a.c.members {
		s := m.sentinel()
		if err := a.stop(ctx, s); err != nil {
			return err
		}

		saved, hasState, _ := readSentinelState(s.conf()) // startSentinels reports a file that cannot be read
		if !hasState {
			continue
		}
		saved.claim, saved.currentEpoch = claim, max(saved.currentEpoch, claim.Epoch)
		if err := writeFile(s.conf(), sentinelConf(&a.cfg, a.passwords, s, &a.spec, saved, knownMembers{})); err != nil {
			return err
		}
	}
	return nil
}
