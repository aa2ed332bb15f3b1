package spread

import (
	"fmt"
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/deploy/newest"
)

// The functions in this file are pure.

// member is one ordinal of a cluster as its owner sees it.
type member struct {
	deploy.PartState
	ordinal int
	node    wire.NodeName
	// removed is true if the node was removed from the deployment, and leaving if it should
	// give up the member.
	removed, leaving bool
	// silent is why the node did not answer. Its servers count as running, and their addresses
	// are those in the store, if any.
	silent error
	// listens says that the Redis of a silent node accepts connections. See Driver.probeSilent.
	listens bool
	// loading says that its Redis is loading its data. See members.learn.
	loading bool
}

// members holds a cluster's placed members by ordinal.
type members []member

func (m *member) redis() wire.Endpoint {
	return wire.Endpoint{Host: m.Member.Redis.Host, Port: m.Member.Redis.Port}
}

func (m *member) responds() bool { return !m.removed && m.silent == nil }

func (m *member) reportsMaster() bool { return m.Follows.Port != 0 && m.Follows == m.redis() }

// find returns the first member that satisfies match, or nil.
func (ms members) find(match func(*member) bool) *member {
	for i := range ms {
		if match(&ms[i]) {
			return &ms[i]
		}
	}
	return nil
}

func (ms members) count(match func(*member) bool) (n int) {
	for i := range ms {
		if match(&ms[i]) {
			n++
		}
	}
	return n
}

func (ms members) claims() (claims []deploy.Claim) {
	for _, m := range ms {
		if m.Claim != nil {
			claims = append(claims, *m.Claim)
		}
	}
	return claims
}

// claimedMaster returns the member that the newest claim names, or nil.
func (ms members) claimedMaster() *member {
	claim, ok := deploy.NewestMaster(ms.claims())
	return ms.find(func(m *member) bool { return ok && m.redis() == claim.Master })
}

// learn adds what the members' Redis have told the owner itself. So a master whose agent is down can
// get replicas. Another member of a silent node stays unknown, because nobody could stop it.
func (ms members) learn(answers []newest.Member) {
	for _, answer := range answers {
		m := ms.find(func(m *member) bool { return m.Member.Redis.Running && m.redis() == answer.Addr })
		if m == nil {
			continue
		}

		m.loading = answer.Loading
		if m.silent != nil && m == ms.claimedMaster() && answer.State == newest.Master {
			m.Follows, m.Copy = m.redis(), answer.Copy
		}
	}
}

// majorityResponds reports whether more than half of the members answer. Each failover involves a
// majority of the Sentinels, so one of those members knows of it.
func (ms members) majorityResponds() bool {
	return 2*ms.count((*member).responds) > ms.count(func(m *member) bool { return !m.removed })
}

// place returns the placement for a cluster of the given size. spare lists the nodes that may
// take a member, best first. New members and those of removed nodes get a node at once. Other
// changes give up a copy of the data, so they need a master that stays.
func (ms members) place(size int, spare []wire.NodeName) []wire.NodeName {
	var nodes []wire.NodeName
	for _, m := range ms {
		nodes = append(nodes, m.node)
	}
	if master := ms.claimedMaster(); len(nodes) > size && master != nil && master.ordinal < size && master.reportsMaster() {
		nodes = nodes[:size]
	}
	for ordinal := 0; ordinal < size && len(spare) > 0; ordinal++ {
		switch {
		case ordinal == len(nodes):
			nodes = append(nodes, spare[0])
		case ms[ordinal].removed:
			nodes[ordinal] = spare[0]
		default:
			continue
		}
		spare = spare[1:]
	}
	if m := ms.find(ms.mayMove); m != nil && len(ms) == size && len(spare) > 0 {
		nodes[m.ordinal] = spare[0]
	}
	return nodes
}

// share completes a placement for a tag with too few nodes. Each new member joins the node with the
// fewest members. The first members never share a node, and those of removed nodes wait for a spare one.
func (ms members) share(nodes []wire.NodeName, size int) []wire.NodeName {
	if len(nodes) < wire.MinAcrossNodes {
		return nodes
	}

	hosts := slices.DeleteFunc(slices.Clone(nodes), func(node wire.NodeName) bool {
		return ms.find(func(m *member) bool { return m.node == node && (!m.responds() || m.leaving) }) != nil
	})
	for len(nodes) < size && len(hosts) > 0 {
		load := map[wire.NodeName]int{}
		for _, node := range nodes {
			load[node]++
		}
		nodes = append(nodes, slices.MinFunc(hosts, func(a, b wire.NodeName) int { return load[a] - load[b] }))
	}
	return nodes
}

// mayMove reports whether a member should leave its node now. All others must have the data, so
// members move one at a time.
func (ms members) mayMove(m *member) bool {
	master := ms.claimedMaster()
	if !m.leaving || master == nil || master == m || !master.reportsMaster() || m.reportsMaster() {
		return false
	}
	return ms.find(func(other *member) bool {
		follows := other == master || other.Synced && other.Follows == master.redis()
		return other != m && !(follows && other.Member.Sentinel.Running && other.Claim != nil && other.Claim.Master == master.redis())
	}) == nil
}

// handsOver reports whether the master's node is leaving and another member can take over.
func (ms members) handsOver() bool {
	master := ms.claimedMaster()
	return master != nil && master.leaving &&
		ms.find(func(m *member) bool { return m.responds() && !m.leaving && m.Member.Redis.Running }) != nil
}

// waitingFor names a node whose silence keeps members from starting, with the remedy.
func (ms members) waitingFor() string {
	m := ms.find(func(m *member) bool { return m.silent != nil })
	if m == nil {
		return ""
	}
	return fmt.Sprintf("; node %s does not answer: if it will not return, `framedb node remove %[1]s` gives up its frames", m.node)
}

func (ms members) addresses() []deploy.Address {
	var all []deploy.Address
	for _, m := range slices.DeleteFunc(slices.Clone(ms), func(m member) bool { return !m.Exists }) {
		all = append(all, deploy.Address{Ordinal: m.ordinal, Redis: m.redis(), Sentinel: wire.Endpoint{Host: m.Member.Sentinel.Host, Port: m.Member.Sentinel.Port}})
	}
	return all
}
