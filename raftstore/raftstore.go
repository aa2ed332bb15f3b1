// Package raftstore runs one Raft node with package state as its state machine. Callers
// propose commands, read the state and watch it for changes.
//
// This package and those below it are not an API, and change freely. Programs import package client.
package raftstore

import (
	"context"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/peer"
	"github.com/framedb/framedb/raftstore/state"
)

// Config configures one Raft node.
type Config struct {
	// Node is the Raft identity. It is stored in Dir, and opening Dir under another name
	// fails.
	Node wire.NodeName
	// Dir holds the log and the snapshots. It is created if necessary.
	Dir string
	// Label must be the same on all agents of a deployment. Other agents are refused.
	Label string
	// Bind is the host:port for the other agents; port 0 picks one. It may
	// change from run to run.
	Bind string
	// Advertise is the host:port that other agents dial. Port 0 means the bound port. The
	// default is Bind.
	Advertise string
	// Expect is the number of agents that bootstrap the deployment together, provided that no
	// agent visible to gossip has state. 1 bootstraps alone without any check, and 0 waits to
	// join others. Expect is ignored once Dir has state, so it may stay set. An agent that has
	// lost its Dir must not use 1.
	Expect int
	// ClaimFounding, if not nil, must return nil before this node bootstraps a deployment, and should do
	// so for one dataID only. asked lists the other live agents, none of which has state. With it,
	// Expect 1 makes the same checks as a higher number. A refused claim is repeated.
	ClaimFounding func(ctx context.Context, dataID string, asked []wire.NodeName) error
	// HasClaimed, if not nil, reports whether a claim of dataID stands. That node is then the founder, whatever its name.
	HasClaimed func(ctx context.Context, dataID string) bool
	// MaxVoters limits the number of voters and must be odd; 0 means DefaultMaxVoters. Other
	// agents replicate the state without voting. More voters tolerate more failures; fewer
	// make a write wait for fewer disks.
	MaxVoters int
	// Tags are this node's tags, across which the first voters are spread. Later choices use
	// the registered tags.
	Tags []wire.NodeTag
	// Membership holds the timing of membership changes. The zero value means
	// DefaultMembership.
	Membership Membership
	// Peers lists the other agents known to gossip. It may be nil.
	Peers Peers
	// Namesakes returns the agents that gossip saw using a name already taken. It may be nil.
	Namesakes func() []Peer
	// Network connects the agents. Nil means TCP.
	Network peer.Network

	Logger     *slog.Logger          // nil logs nothing
	Registerer prometheus.Registerer // nil registers nothing

	hooks hooks
}

func (c *Config) validate() error {
	if err := c.Node.Validate(); err != nil {
		return wire.InField("node", err)
	}
	if c.Dir == "" {
		return wire.InField("dir", wire.Errorf(wire.CodeInvalidArgument, "name the directory for the Raft log"))
	}
	if _, _, err := net.SplitHostPort(c.Bind); err != nil {
		return wire.InField("bind", wire.Errorf(wire.CodeInvalidArgument, "%q is not a host:port address: %v", c.Bind, err))
	}
	if c.Expect < 0 {
		return wire.InField("expect", wire.Errorf(wire.CodeInvalidArgument, "%d is negative: give the number of agents that bootstrap the deployment, or 0 to join one", c.Expect))
	}
	if c.MaxVoters < 1 || c.MaxVoters%2 == 0 {
		return wire.InField("max_voters", wire.Errorf(wire.CodeInvalidArgument, "%d is invalid: give an odd number, such as 3 or 5; an even number tolerates no more failures than the odd number below it", c.MaxVoters))
	}
	return c.Membership.validate()
}

// fill sets the defaults.
func (c *Config) fill() {
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.Peers == nil {
		c.Peers = noPeersSource{}
	}
	if c.Namesakes == nil {
		c.Namesakes = func() []Peer { return nil }
	}
	if c.MaxVoters == 0 {
		c.MaxVoters = DefaultMaxVoters
	}
	if c.Membership == (Membership{}) {
		c.Membership = DefaultMembership()
	}
	c.hooks.fill()
}

// Peers is gossip's view of the other agents. Its methods never block.
type Peers interface {
	// Peers returns all known agents, including dead ones and possibly this one.
	Peers() []Peer
	// Changed returns a channel that closes at the next change of Peers.
	Changed() <-chan struct{}
}

// Peer is one agent.
type Peer struct {
	Name wire.NodeName
	// Addr is the Addr of the agent's Store.
	Addr  string
	Alive bool
}

// noPeersSource is an empty Peers.
type noPeersSource struct{}

func (noPeersSource) Peers() []Peer            { return nil }
func (noPeersSource) Changed() <-chan struct{} { return nil }

// Store is one Raft node. All methods are safe for concurrent use.
type Store struct {
	cfg        Config
	raft       *raft.Raft
	state      *state.State
	logs       *logStore
	port       *peer.Port
	transport  *raft.NetworkTransport
	contacts   *contacts
	lags       *lags
	heartbeats *heartbeats
	calls      *peer.Server
	leader     *leaderLink
	reads      *reads
	notifier   *commitNotifier
	log        *raftLogger
	metrics    *metrics
	opened     time.Time

	directory  *directory
	membership *membership
	compacting sync.WaitGroup // waits for compact
	reloading  sync.Mutex     // held while Raft's settings change
	handsOver  atomic.Bool    // whether Close transfers leadership; tests clear it to simulate a crash
	// caughtUp is the last term in which this node, as leader, applied all entries of earlier
	// terms.
	caughtUp atomic.Uint64
	handler  atomic.Pointer[Handler]

	transferring  sync.Mutex // held during a transfer of leadership
	catchUpQueues *catchUpQueues

	reviewWanted chan struct{} // wakes membership.run

	slots   chan struct{} // one for each proposal that Raft has not answered
	closing chan struct{} // closed when Close begins
	stopped chan struct{} // closed when Raft has stopped
	close   func() error  // runs once
}

// Close waits up to two seconds for proposals in flight, transfers leadership if this node
// has it, stops Raft and closes the log. Unfinished proposals fail with ErrOutcomeUnknown.
// The node stays in the configuration: see Forget. Close takes no snapshot, since all
// acknowledged entries are on disk. Further calls return the first result.
func (s *Store) Close() error { return s.close() }

func (s *Store) closeOnce() func() error {
	return sync.OnceValue(func() error {
		close(s.closing)
		s.membership.cancel()
		s.drain()
		s.leave()
		stopped := s.raft.Shutdown()
		s.logs.stop()
		err := stopped.Error() // waits, and closes the transport
		close(s.stopped)
		s.compacting.Wait()
		s.membership.wait() // it may have waited for Raft
		s.calls.Close()
		s.reads.close()
		s.leader.close()
		if closeErr := s.port.Close(); err == nil {
			err = closeErr
		}
		s.metrics.unregister()
		if closeErr := s.logs.close(); err == nil {
			err = closeErr
		}
		return err
	})
}

// View returns the local state. On the leader it includes every completed Propose. On a
// follower, use WaitForIndex to read your own write.
func (s *Store) View() *state.View { return s.state.View() }

// Subscribe calls state.State.Subscribe. A subscriber can resume from its last index after
// a restart without missing anything: if those changes are no longer in memory, the stream
// starts with a reset.
func (s *Store) Subscribe(index uint64, tables ...wire.Table) *state.Subscription {
	return s.state.Subscribe(index, tables...)
}

// Addr is the host:port that other agents reach this one at.
func (s *Store) Addr() string { return s.port.Addr() }

// Deployment returns the ID of this agent's deployment, or "" until it has founded or
// joined one.
func (s *Store) Deployment() string {
	if s.hasState() {
		return s.logs.record().deploymentID() // a founding's first entry arrives before markFounded runs
	}
	return s.logs.record().Cluster
}

// DataID returns the ID that was generated with Dir. It never changes.
func (s *Store) DataID() string { return s.logs.nodeMetadata.Load().ID }
