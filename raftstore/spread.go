package raftstore

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"github.com/framedb/framedb/client/wire"
)

// hashName orders agents that are equally fit to vote. Neighbouring names often share a rack.
func hashName(name wire.NodeName) uint64 {
	sum := sha256.Sum256([]byte(name))
	return binary.BigEndian.Uint64(sum[:])
}

// sharedTags counts the node tags that s shares with each of the other voters. Agents without
// tags count as sharing one.
func sharedTags(s server, voters []server) (shared int) {
	for _, voter := range voters {
		if voter.Name == s.Name {
			continue
		}

		if len(s.Tags) == 0 && len(voter.Tags) == 0 {
			shared++
		}
		for _, tag := range s.Tags {
			if slices.Contains(voter.Tags, tag) {
				shared++
			}
		}
	}
	return shared
}

// foundingOrder returns the founder and the other agents, which are all alive. The first ones, up
// to the given number of voters, are those that a leader would have promoted.
func foundingOrder(founder server, others []server, voters int) []server {
	e := voterView{Servers: append([]server{founder}, others...)}
	e.Servers[0].Voter = true

	for n := 1; n < voters; n++ {
		slices.SortFunc(e.Servers[n:], e.order())
		e.Servers[n].Voter = true
	}
	return e.Servers
}
