// Package findings holds what the agent, `framedb status` and `framedb doctor` share
// about a deployment's problems: the topics, the rules that need only a wire.Status,
// and the remedies for failed connections.
package findings

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/framedb/framedb/client/wire"
)

// The values of wire.Finding.Check.
const (
	Members   = "members"   // an agent is dead, unreachable or not ready
	Gossip    = "gossip"    // gossip misses an agent that is alive
	Raft      = "raft"      // there is no leader, or agents conflict
	Versions  = "versions"  // agents run different versions
	Labels    = "labels"    // no live node carries a tag that is needed
	Memory    = "memory"    // a cluster is nearly full, or has no limit
	Disk      = "disk"      // a data directory runs out of space
	Clocks    = "clocks"    // a clock differs from most agents, or has jumped
	TLS       = "tls"       // a certificate expires
	Security  = "security"  // tokens, secret files and passwords
	FrameDBs  = "framedbs"  // a cluster or persistent instance is unhealthy
	Stores    = "stores"    // a bucket's store keeps what is deleted
	Backups   = "backups"   // a scheduled backup fails
	Frames    = "frames"    // a cluster has lost its frames
	Ingest    = "ingest"    // frames cannot be fetched or stored
	Recording = "recording" // segments wait, are lost, or are deleted early
	Sources   = "sources"   // a source is silent, or its metadata are unusable
	Groups    = "groups"    // a consumer group is behind, abandoned, stuck or missing frames
	Placement = "placement" // a placed source cannot move, or a tag is uneven
	Jobs      = "jobs"      // a job that follows its folder has failed objects
	Crashes   = "crashes"   // a part of an agent has panicked
)

// Agent is the part of client.Client that Fetch uses.
type Agent interface {
	Findings(context.Context) ([]wire.Finding, error)
}

// Fetch asks an agent for the findings. If the agent is too old to serve them, Fetch
// derives them from status.
func Fetch(ctx context.Context, agent Agent, status *wire.Status) ([]wire.Finding, error) {
	list, err := agent.Findings(ctx)
	if !errors.Is(err, wire.ErrNotFound) {
		return list, err
	}
	return Merge(OfStatus(status, status.Degraded)), nil
}

// Merge joins lists, drops repeated findings and sorts the worst first.
func Merge(lists ...[]wire.Finding) []wire.Finding {
	all, seen := []wire.Finding{}, map[string]bool{}
	for _, f := range slices.Concat(lists...) {
		if !seen[f.What] {
			all, seen[f.What] = append(all, f), true
		}
	}
	slices.SortStableFunc(all, func(a, b wire.Finding) int { return cmp.Compare(b.Grade, a.Grade) }) // "wrong" > "warning"
	return all
}

// Degraded formats the findings for wire.Status.Degraded. It omits version mismatches,
// which older command-line clients add themselves.
func Degraded(list []wire.Finding) []string {
	all := []string{}
	for _, f := range list {
		if !f.Notice && f.Check != Versions {
			all = append(all, f.What)
		}
	}
	return all
}

// Advice is the remedy and its command on one line, for a terminal.
func Advice(f *wire.Finding) string {
	if f.Command == "" {
		return f.Remedy
	}
	return f.Remedy + " (" + f.Command + ")"
}

// MaxListedSources limits the sources that the status lists individually.
const MaxListedSources = 20
