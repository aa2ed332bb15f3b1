package memory

import (
	"context"
	"fmt"
	"slices"

	"github.com/framedb/framedb/client/wire"
)

// reinstate makes the master that the Sentinels name act as master again.
type reinstate struct {
	member wire.FrameDBID
	// master and former are replicas of each other.
	master, former wire.Endpoint
}

func (a reinstate) String() string { return fmt.Sprintf("make %s master again", a.member) }

// breakCycle repairs a failover after which the new master and the former one follow each other.
// A Sentinel that has not heard of the failover yet may turn the new master back into a replica.
// Sentinel never promotes the member that it takes for the master, so the cycle could last forever.
func (p *planner) breakCycle() {
	mayBeMaster := func(m Member) bool { return m.reportsMaster() || (m.Redis.Running && !m.Answers()) }
	isSettled := p.agreed && !p.Seen.failingOver() && !p.Seen.anySentinelUnreachable()
	if !isSettled || slices.ContainsFunc(p.Seen.Members, mayBeMaster) {
		return
	}

	named := p.Seen.memberAt(p.master)
	if named == nil {
		return
	}

	former := p.Seen.memberAt(named.Info.Follows)
	if former != nil && named.wasInSync(former.redis()) && former.follows(p.master) {
		p.do(reinstate{member: named.ID, master: p.master, former: former.redis()})
	}
}

// reinstateMaster first asks both members again. An observation is not atomic, so one that
// overlaps a failover may show a cycle that has never existed.
func (w *worker) reinstateMaster(ctx context.Context, a reinstate) error {
	for _, pair := range []struct{ replica, follows wire.Endpoint }{{a.former, a.master}, {a.master, a.former}} {
		info, err := w.queryRedis(ctx, pair.replica, []string{priorityName})
		if err != nil {
			return err
		}
		if info.Follows != pair.follows {
			return nil
		}
	}

	master := w.cfg.Record.conns.At(a.master)
	if err := master.Do(ctx, "REPLICAOF", "NO", "ONE").Err(); err != nil {
		return normalizeError(err)
	}

	master.ConfigRewrite(ctx) // fails on Kubernetes, where the file is read-only and holds no role
	return nil
}
