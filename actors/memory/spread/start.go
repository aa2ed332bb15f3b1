package spread

import (
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/deploy/appendonly"
	"github.com/framedb/framedb/deploy/newest"
)

// The functions in this file are pure.

// startPlan holds the next orders by ordinal, and why other members stay stopped.
type startPlan struct {
	orders      map[int]deploy.Order
	holdReasons map[int]string
}

// start plans the start of the stopped servers. It starts a replica only after its master, so
// the caller repeats it until there are no orders.
func (ms members) start(row *wire.Cluster) startPlan {
	s := startPlan{map[int]deploy.Order{}, map[int]string{}}
	choice := ms.choose(row)

	for i := range ms {
		m := &ms[i]
		var o deploy.Order
		switch {
		case !m.responds() || !m.Exists:
		case !ms.majorityResponds() && row.Status.ForcedMaster == "":
			s.holdReasons[i] = "it is not known which member is the master" + ms.waitingFor()
			if choice.Wait != "" && len(choice.Stop) == 0 {
				s.holdReasons[i] = choice.Wait + ms.waitingFor()
			}
		case slices.Contains(choice.Stop, row.Name.Member(i)):
			o.StopRedis = true
		case choice.Announce:
			o = ms.announce(m, choice)
		default:
			o, s.holdReasons[i] = ms.startOne(m, choice)
		}

		if o.Sentinel != nil {
			o.Members = ms.addresses()
		}
		if o.Sentinel != nil || o.Redis != nil || o.StopRedis {
			s.orders[i] = o
		}
	}
	return s
}

func (ms members) choose(row *wire.Cluster) newest.Choice {
	mayKnowMaster := func(m *member) bool {
		return m.silent != nil || (m.responds() && !m.Exists) || m.Member.Sentinel.Running
	}

	c := newest.Cluster{
		Name: row.Name, Backup: row.Backup, Record: newest.RecordOf(row),
		Claims: ms.claims(), SentinelsStopped: ms.find(mayKnowMaster) == nil,
	}
	for i := range ms {
		if m := &ms[i]; !m.removed {
			c.Members = append(c.Members, m.forChoice(row.Name))
		}
	}
	return newest.Choose(c)
}

func (m *member) forChoice(cluster wire.ClusterName) newest.Member {
	seen := newest.Member{
		ID: cluster.Member(m.ordinal), Addr: m.redis(), State: m.state(),
		Files: appendonly.State{Torn: m.BackupTorn, Intact: m.BackupIntact, Changed: m.BackedUp},
		Copy:  m.Copy, ReportsMaster: m.reportsMaster(),
	}
	seen.Runs = m.listens || (m.responds() && m.Member.Redis.Running)
	seen.Loading = m.loading && seen.State == newest.Unknown
	if m.Claim != nil {
		seen.Epoch = m.Claim.Epoch
	}
	return seen
}

func (m *member) state() newest.State {
	switch {
	case m.silent != nil && !m.reportsMaster():
		return newest.Unknown
	case !m.Exists || m.Member.Redis.Absent:
		return newest.Absent
	case !m.Member.Redis.Running || m.Empty:
		return newest.Stopped
	case m.Follows.Port == 0:
		return newest.Unknown
	case m.reportsMaster():
		return newest.Master
	}
	return newest.Replica
}

// announce restarts a member's Sentinel with the chosen master. That master starts only once a
// Sentinel has saved its name.
func (ms members) announce(m *member, choice newest.Choice) deploy.Order {
	o := deploy.Order{StopSentinel: true, StopRedis: m.Empty, Sentinel: &choice.Claim}
	if choice.Promote && m.redis() == choice.Claim.Master && m == ms.claimedMaster() {
		o.Redis = &deploy.Boot{}
	}
	return o
}

func (ms members) startOne(m *member, choice newest.Choice) (o deploy.Order, reason string) {
	claim, known := deploy.NewestMaster(ms.claims())
	master := ms.claimedMaster()
	if m != master && m.reportsMaster() && !m.Member.Sentinel.Running {
		// The Sentinels know this former master under another address, so they cannot demote it.
		// Once it has stopped, its backup is compared like any other.
		if master == nil || !master.reportsMaster() {
			return o, "waits for Sentinel to promote another member"
		}
		o = deploy.Order{StopRedis: true, Sentinel: &claim}
		if m.BackedUp.IsZero() {
			o.Redis = &deploy.Boot{ReplicaOf: &claim.Master}
		}
		return o, ""
	}

	if known && !m.Member.Sentinel.Running {
		o.Sentinel = &claim
	}

	switch {
	case choice.Wait != "":
		reason = choice.Wait + ms.waitingFor()
	case choice.Promote && m == master:
		o.StopRedis, o.Redis = m.Empty, &deploy.Boot{}
	case m.Member.Redis.Running, m.Member.Redis.Absent:
	case choice.Promote:
		reason = newest.MasterStartsFirst(claim.Master)
	default:
		o.Redis = &deploy.Boot{ReplicaOf: &claim.Master}
	}
	return o, reason
}
