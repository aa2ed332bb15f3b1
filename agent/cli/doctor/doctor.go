// Package doctor examines a deployment from one machine and reports each problem with its
// remedy. It changes nothing.
package doctor

import (
	"context"
	"log/slog"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/internal/lib/certs"
)

// Verdict is the result of one check.
type Verdict string

const (
	OK     Verdict = "ok"
	Wrong  Verdict = "wrong"
	Unseen Verdict = "unseen" // could not be checked from here
	Notice Verdict = "notice" // worth a look, but does not fail the command
)

// Finding is one line of a report.
type Finding struct {
	Check   Check   `json:"check"`
	Verdict Verdict `json:"verdict"`
	// What describes the result. Remedy says what to do unless the verdict is OK.
	What   string `json:"what"`
	Remedy string `json:"remedy,omitempty"`
}

// Check names the subject of a finding.
type Check string

// These checks appear in the report even when they pass. Findings that come from the agent
// can have other Check values.
const (
	CheckAgent    Check = "agent"    // an agent responds and is ready
	CheckMembers  Check = "members"  // all agents are alive
	CheckRaft     Check = "raft"     // there is a leader, and a majority of voters
	CheckPorts    Check = "ports"    // each agent's API, gossip and Raft ports are reachable
	CheckVersions Check = "versions" // all agents run the same version
	CheckClocks   Check = "clocks"   // the agents' clocks agree
	CheckLabels   Check = "labels"   // every required node tag exists
	CheckSockets  Check = "sockets"  // the node's socket directory is in order
	CheckMemory   Check = "memory"   // clusters have a limit, and Redis can fork on this node
	CheckGroups   Check = "groups"   // consumer groups have consumers, and none hangs
	CheckTLS      Check = "tls"      // the agent's certificate is good, if it has one
	CheckRights   Check = "rbac"     // the API server lets the agent do its work
	CheckOperator Check = "crd"      // TiDB Operator is installed, if it is needed
	CheckFailover Check = "failover" // points to the safe failover command, since Sentinel's NOPERM error does not
	CheckFrameDBs Check = "framedbs" // nothing is degraded
)

// Config tells Examine how to reach the deployment.
type Config struct {
	// Addrs are the agent's addresses, as in client.Config.
	Addrs []string
	// These fields come from the agent configuration on this machine.
	Driver, Namespace, StorageNamespace, Kubeconfig string
	RedisServer, RedisSentinel                      string
	FFmpeg, HWAccel                                 string
	// CheckFFmpeg reports whether FFmpeg and HWAccel can be used. It may be nil.
	CheckFFmpeg func(context.Context) error
	// GossipLabel is the agents' gossip_label.
	GossipLabel string
	// TLS names the local agent's files, if any. On a machine without an agent, only CA is
	// set.
	TLS    certs.Files
	Logger *slog.Logger // nil is silent
}

// Examine gathers facts about the deployment and evaluates them. Every request has a
// timeout, so an unreachable agent costs a few seconds.
//
// Errors: ErrInvalidArgument (Addrs), ctx.Err().
func Examine(ctx context.Context, cfg Config) ([]Finding, error) {
	c, err := client.New(client.Config{Addrs: cfg.Addrs, RetryFor: -1, Logger: cfg.Logger})
	if err != nil {
		return nil, err
	}
	defer c.Close()
	seen := gatherFacts(ctx, &cfg, c)
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	return diagnose(seen), nil
}

// CountWrong counts the findings with the verdict Wrong.
func CountWrong(findings []Finding) int {
	n := 0
	for _, f := range findings {
		if f.Verdict == Wrong {
			n++
		}
	}
	return n
}
