// Package doctor looks at a deployment from one place, and says what is wrong
// with it, each with the remedy. It changes nothing.
package doctor

import (
	"context"
	"log/slog"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/certs"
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
	// What was found, and Remedy what to do when that is wrong or was not seen.
	What   string `json:"what"`
	Remedy string `json:"remedy,omitempty"`
}

// Check is what was looked at.
type Check string

// The checks that also report success. Findings of the agent can have other topics.
const (
	CheckAgent    Check = "agent"    // one answers, and is ready
	CheckMembers  Check = "members"  // all are alive
	CheckRaft     Check = "raft"     // there is a leader, and a majority of voters
	CheckPorts    Check = "ports"    // the API, gossip and Raft of each can be reached
	CheckVersions Check = "versions" // all run the same
	CheckClocks   Check = "clocks"   // they agree
	CheckLabels   Check = "labels"   // what is needed of node tags is there
	CheckSockets  Check = "sockets"  // the node's socket directory is in order
	CheckMemory   Check = "memory"   // clusters have a bound, and Redis can fork on this node
	CheckGroups   Check = "groups"   // consumer groups have consumers, and none hangs
	CheckTLS      Check = "tls"      // the agent's certificate is good, if it has one
	CheckRights   Check = "rbac"     // the API server lets the agent do its work
	CheckOperator Check = "crd"      // TiDB Operator is there, if it is needed
	CheckFailover Check = "failover" // names the safe command, which Sentinel's refusal cannot
	CheckFrameDBs Check = "framedbs" // nothing is degraded
)

// Config says where to look from.
type Config struct {
	// Addrs are the agent's, as client.Config has them.
	Addrs []string
	// Driver, the namespaces and Kubeconfig are those of the agent's configuration,
	// as this place has it; RedisServer and RedisSentinel, too.
	Driver, Namespace, StorageNamespace, Kubeconfig string
	RedisServer, RedisSentinel                      string
	// GossipLabel is that of the agents.
	GossipLabel string
	// TLS are the agent's files, zero where it has none; CA alone where agents
	// speak TLS and this is none of their nodes.
	TLS    certs.Files
	Logger *slog.Logger // nil is silent
}

// Examine looks, and judges. What takes long is bounded: a member that does not
// answer costs a few seconds.
//
// Errors: ErrInvalidArgument (Addrs), ctx's.
func Examine(ctx context.Context, cfg Config) ([]Finding, error) {
	c, err := client.New(client.Config{Addrs: cfg.Addrs, RetryFor: -1, Logger: cfg.Logger})
	if err != nil {
		return nil, err
	}
	defer c.Close()
	seen := look(ctx, &cfg, c)
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	return judge(seen), nil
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
