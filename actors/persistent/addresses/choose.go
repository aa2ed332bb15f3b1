// Package addresses chooses the active address of each external database that has several, and
// publishes it in the instance's status. All agents and clients use that address only, because
// Galera's row locks hold only on one node.
//
// The owner chooses. While the owner is dead, the Raft leader chooses in its place: a server that
// dies often takes an agent and a database node with it, and a new owner needs 45 s to begin. The
// choice needs no lease, because its command applies only while the address that it replaces is
// still active.
//
// Goroutines: [Watcher.Run] starts one for each instance that it checks, and that one starts one
// for each address. Run waits for them all.
package addresses

import (
	"slices"
	"strings"
)

// downAfter is how many probes in a row must fail before an address counts as down. A switch breaks
// all connections, so one slow answer should not cause it.
const downAfter = 2

// node is what is known about one address.
type node struct {
	address string
	// problem says why the latest probe failed, and is empty after a success. It is one of a few
	// fixed sentences, so that the published reason does not change with each probe.
	problem string
	// failures counts the failed probes since the last success.
	failures int
	// These are false until the server has said so.
	isGalera, isStandalone, lacksTables bool
}

// Problems that show only beside the other nodes.
const (
	problemStandalone = "it runs without Galera, unlike the other nodes"
	problemNoTables   = "it lacks this instance's tables, so it is another database"
)

// choice is what is published.
type choice struct {
	active string
	reason string // the addresses that are down
}

// choose returns the next choice. It stays on the active address until that is down and another one
// is healthy. wasReady says that the instance's tables have been created.
func choose(old choice, nodes []node, wasReady bool) choice {
	current := slices.IndexFunc(nodes, func(n node) bool { return n.address == old.active })
	nodes = markStrangers(nodes, current, wasReady)
	healthy := slices.IndexFunc(nodes, func(n node) bool { return n.problem == "" })

	next := choice{active: old.active, reason: describe(nodes)}
	switch {
	case current < 0:
		next.active = nodes[max(healthy, 0)].address
	case nodes[current].failures >= downAfter && healthy >= 0:
		next.active = nodes[healthy].address
	case slices.ContainsFunc(nodes, func(n node) bool { return n.failures > 0 && n.failures < downAfter }):
		return old // an agent that has just started must not clear the reason
	}

	return next
}

// markStrangers marks the servers as down that answer, but are no part of the instance's database.
// Objects would vanish on them. current is the index of the active node, or negative.
func markStrangers(nodes []node, current int, wasReady bool) []node {
	nodes = slices.Clone(nodes)
	isGalera := slices.ContainsFunc(nodes, func(n node) bool { return n.isGalera })
	// Without an active node, the addresses are new, and so the database may be.
	needsTables := wasReady && current >= 0

	for i := range nodes {
		switch n := &nodes[i]; {
		case n.problem != "":
		case isGalera && n.isStandalone:
			n.problem, n.failures = problemStandalone, downAfter
		case needsTables && i != current && n.lacksTables:
			n.problem, n.failures = problemNoTables, downAfter
		}
	}

	return nodes
}

func describe(nodes []node) string {
	var down []string
	for _, n := range nodes {
		if n.failures >= downAfter {
			down = append(down, n.address+": "+n.problem)
		}
	}

	return strings.Join(down, "; ")
}
