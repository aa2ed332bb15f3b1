package kubernetes

import (
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
)

func at(ordinal int) wire.Endpoint {
	return (&Layout{Namespace: "ns", ClusterDomain: "cluster.local"}).redis("alpha", ordinal)
}

// sentinelNaming is a Sentinel that names a master.
func sentinelNaming(master int, epoch uint64) func(*memberState) {
	return func(m *memberState) {
		m.sentinel, m.claim = serverActive, deploy.Claim{Master: at(master), Epoch: epoch}
	}
}

// redisFollowing is a Redis that has a master, perhaps itself.
func redisFollowing(master int) func(*memberState) {
	return func(m *memberState) { m.redis, m.master = serverActive, at(master) }
}

func inState(redis, sentinel serverState) func(*memberState) {
	return func(m *memberState) { m.redis, m.sentinel = redis, sentinel }
}

func withData(m *memberState) { m.data = true }

func TestStartingMembersServeOnlyWhenSafe(t *testing.T) {
	type member = []func(*memberState)
	waiting := member{inState(serverHeld, serverHeld)}
	for _, c := range []struct {
		name    string
		members []member
		want    []string // orders
		reason  string   // of the first that is held back
	}{
		{"a new cluster", []member{waiting, waiting, waiting}, []string{"0>0", "1>0", "2>0", "S0>0", "S1>0", "S2>0"}, ""},
		{"a new cluster whose others are not there yet", []member{waiting, {inState(serverAbsent, serverAbsent)}, {inState(serverAbsent, serverAbsent)}}, []string{"0>0", "S0>0"}, ""},
		{"a new cluster without member 0", []member{{inState(serverAbsent, serverAbsent)}, waiting}, nil, "waits for the master"},
		{"nobody knows, and one cannot be asked", []member{waiting, {inState(serverSilent, serverHeld)}, waiting}, nil, "no Sentinel of the cluster"},
		{"nobody knows, and a Sentinel cannot be asked", []member{waiting, {inState(serverHeld, serverSilent)}, waiting}, nil, "no Sentinel of the cluster"},
		{"nobody knows, and there are frames on disk", []member{waiting, {inState(serverHeld, serverHeld), withData}}, []string{"1>1", "0>1", "S0>1", "S1>1"}, ""},
		{"one member, new", []member{waiting}, []string{"0>0", "S0>0"}, ""},
		{"one member, its Redis came back", []member{{inState(serverHeld, serverHeld), sentinelNaming(0, 3)}}, []string{"0>0"}, ""},
		{"one member with frames on disk", []member{{inState(serverHeld, serverHeld), withData}}, []string{"0>0", "S0>0"}, ""},
		{"a replica came back", []member{{redisFollowing(0), sentinelNaming(0, 1)}, waiting, {redisFollowing(0), sentinelNaming(0, 1)}}, []string{"1>0", "S1>0"}, ""},
		{"the master came back empty while others have the data",
			[]member{{inState(serverHeld, serverHeld)}, {redisFollowing(0), sentinelNaming(0, 1)}, {redisFollowing(0), sentinelNaming(0, 1)}}, []string{"S0>0"}, "promote a member that has the data"},
		{"the master came back empty and the others cannot be asked",
			[]member{{inState(serverHeld, serverHeld), sentinelNaming(0, 1)}, {inState(serverSilent, serverSilent)}, {inState(serverSilent, serverSilent)}}, nil, "promote a member that has the data"},
		{"the former master came back after the failover",
			[]member{waiting, {redisFollowing(1), sentinelNaming(1, 2)}, {redisFollowing(1), sentinelNaming(1, 2)}}, []string{"0>1", "S0>1"}, ""},
		{"the newest claim counts",
			[]member{{inState(serverHeld, serverHeld), sentinelNaming(0, 1)}, {redisFollowing(1), sentinelNaming(1, 2)}}, []string{"0>1"}, ""},
		{"two masters in one epoch", []member{{inState(serverHeld, serverHeld), sentinelNaming(0, 1)}, {inState(serverHeld, serverHeld), sentinelNaming(1, 1)}}, []string{"S0>0", "S1>0", "0>0", "1>0"}, ""},
		{"two masters in one epoch, and one runs", []member{{inState(serverHeld, serverHeld), sentinelNaming(0, 1)}, {redisFollowing(1), sentinelNaming(1, 1)}}, nil, "different masters in one epoch"},
		{"all Redis came back, their Sentinels did not end",
			[]member{{inState(serverHeld, serverHeld), sentinelNaming(1, 4)}, {inState(serverHeld, serverHeld), sentinelNaming(1, 4)}}, []string{"1>1", "0>1"}, ""},
		{"all Sentinels came back, Redis did not end",
			[]member{{redisFollowing(1), inState(serverActive, serverHeld)}, {redisFollowing(1), inState(serverActive, serverHeld)}}, []string{"S0>1", "S1>1"}, ""},
		{"all Sentinels came back, and the Redis disagree",
			[]member{{redisFollowing(0), inState(serverActive, serverHeld)}, {redisFollowing(1), inState(serverActive, serverHeld)}}, nil, ""},
		{"all Sentinels came back, and a Redis cannot be asked",
			[]member{{redisFollowing(0), inState(serverActive, serverHeld)}, {inState(serverSilent, serverHeld)}}, nil, ""},
		{"the agent died after it made member 0 master",
			[]member{{redisFollowing(0), inState(serverActive, serverHeld)}, waiting}, []string{"1>0", "S0>0", "S1>0"}, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			members := make([]memberState, len(c.members))
			for i, set := range c.members {
				members[i].ordinal = i
				for _, f := range set {
					f(&members[i])
				}
			}
			got := decide(members, &Design{Layout: Layout{Namespace: "ns", ClusterDomain: "cluster.local"}, Name: "alpha"})
			if given := formatOrders(got.assignments); !slices.Equal(given, c.want) {
				t.Errorf("orders %v, want %v", given, c.want)
			}
			reason := ""
			for i := range members {
				if reason == "" {
					reason = got.redisReasons[i]
				}
			}
			if c.reason == "" && reason != "" || !strings.Contains(reason, c.reason) {
				t.Errorf("a member is held back because %q, want %q", reason, c.reason)
			}
		})
	}
}

// formatOrders writes an order as "1>0", a Sentinel's as "S1>0".
func formatOrders(orders []order) []string {
	var all []string
	for _, o := range orders {
		s := ""
		if o.sentinel {
			s = "S"
		}
		for i := range 10 {
			if at(i) == o.master {
				s += string(rune('0'+o.ordinal)) + ">" + string(rune('0'+i))
			}
		}
		all = append(all, s)
	}
	return all
}
