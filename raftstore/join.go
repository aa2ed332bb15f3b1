package raftstore

import (
	"context"
	"net"

	"github.com/hashicorp/raft"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/peer"
)

// JoinArgs describes a node that asks to join the configuration.
type JoinArgs struct {
	Name wire.NodeName
	Addr string
	// Cluster is the cluster recorded in the node's Dir. If it is empty, the node has lost any
	// entries that it acknowledged earlier.
	Cluster string
	// Promised means that the node only takes part in founding Cluster and has no entries yet.
	Promised bool
}

// JoinReply names the cluster that admitted the node, or gives the reason for refusing it.
type JoinReply struct {
	Cluster string
	Failure *wire.Error
}

// Join admits a node if this one is the leader.
func (r *rpcService) Join(args *JoinArgs, reply *JoinReply) error {
	ctx, cancel := context.WithTimeout(r.s.membership.ctx, changeTimeout)
	defer cancel()
	cluster, err := r.s.membership.admit(ctx, args)
	reply.Cluster, reply.Failure = cluster, wire.AsError(err)
	return nil
}

func (a *JoinArgs) validate() error {
	if err := a.Name.Validate(); err != nil {
		return wire.InField("name", err)
	}
	if _, _, err := net.SplitHostPort(a.Addr); err != nil {
		return wire.InField("addr", wire.Errorf(wire.CodeInvalidArgument, "%q is not a host:port address: %v", a.Addr, err))
	}
	return nil
}

// admit adds a node to the configuration and returns the cluster's name. A node without
// data is removed instead, because it has lost what it acknowledged and must not vote. It
// asks again once it accepts this cluster's Raft connections.
func (m *membership) admit(ctx context.Context, args *JoinArgs) (string, error) {
	if err := args.validate(); err != nil {
		return "", err
	}
	ownID := m.currentRecord().deploymentID()
	blank := args.Cluster == "" || args.Promised && args.Cluster != ownID
	switch {
	case !m.s.isLeader():
		return "", noLeader("this agent is not the leader")
	case args.Name == m.s.cfg.Node:
		return "", wire.Errorf(wire.CodeConflict, "two agents are named %q: give one of them another name", args.Name)
	case !blank && args.Cluster != ownID:
		return "", wire.Errorf(wire.CodeConflict, "the data of agent %q belongs to another deployment or predates a recovery: stop the agent, move its data directory aside, and start it with an empty one", args.Name)
	}
	return ownID, m.change(ctx, func() error {
		_, known := m.s.server(args.Name)
		switch {
		case blank && known && m.isAliveElsewhere(ctx, args):
			return wire.Errorf(wire.CodeConflict, "%s", duplicateNameProblem(args.Name, m.s.addrOf(args.Name), args.Addr))
		case blank && known:
			m.log.Info("an agent has lost its data", "agent", args.Name)
			return m.remove(args.Name)
		case blank || known:
			return nil
		}
		m.log.Info("admitting an agent", "agent", args.Name, "addr", args.Addr)
		return m.s.configured(m.s.raft.AddNonvoter(raft.ServerID(args.Name), peer.Address(args.Name, args.Addr), 0, changeTimeout))
	})
}

// isAliveElsewhere reports whether an agent with the same name answers at another address.
// If so, the caller is a duplicate, not a member that lost its data.
func (m *membership) isAliveElsewhere(ctx context.Context, args *JoinArgs) bool {
	known := Peer{Name: args.Name, Addr: m.s.addrOf(args.Name)}
	return known.Addr != args.Addr && m.dataIDsDiffer(ctx, known, Peer{Name: args.Name, Addr: args.Addr})
}

// join asks the leader to add this node to the configuration.
func (m *membership) join(leader Peer) {
	err := m.requestJoin(leader)
	switch {
	case err == nil:
		m.failures = 0
		m.setRefused(nil)
	case wire.CodeOf(err) == wire.CodeConflict:
		m.setRefused(err)
		m.log.Warn("the leader refuses to admit this agent", "leader", leader.Name, "err", err)
	default:
		m.log.Debug("not admitted yet", "leader", leader.Name, "err", err)
	}
}

func (m *membership) requestJoin(leader Peer) error {
	ctx, cancel := context.WithTimeout(m.ctx, changeTimeout)
	defer cancel()
	conn, err := m.s.port.Connect(ctx, leader.Name, leader.Addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	for {
		r := m.currentRecord()
		args := &JoinArgs{Name: m.s.cfg.Node, Addr: m.s.Addr(), Cluster: r.deploymentID(), Promised: r.Cluster == ""}
		var reply JoinReply
		if err := conn.Call(ctx, "Join", args, &reply); err != nil {
			return err
		}
		if err := replyError(reply.Failure); err != nil || reply.Cluster == args.Cluster {
			return err
		}
		if err := m.adoptCluster(reply.Cluster); err != nil {
			return err
		}
	}
}

// adoptCluster switches this node to the given cluster. It leaves any founding from which it has
// no entries.
func (m *membership) adoptCluster(cluster string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.leaveLocked(); err != nil {
		return err
	}
	return m.setRecordLocked(m.record.join(cluster))
}
