package raftstore

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/peer"
)

// changeTimeout limits one configuration change: waiting for the previous one, writing the
// entry and committing it.
const changeTimeout = 10 * time.Second

// RaftStatus returns this node's view of Raft, with all servers sorted by name. Its cost
// grows with the number of servers; frequent callers should use Status.
func (s *Store) RaftStatus() wire.RaftStatus {
	st := s.Status()
	return wire.RaftStatus{
		Node: s.cfg.Node, Leader: st.Leader, Term: st.Term, Index: st.AppliedIndex,
		LastContact: st.LastContact.Milliseconds(), Servers: s.servers(st.Leader),
	}
}

func (s *Store) servers(leader wire.NodeName) []wire.RaftServer {
	peers := s.directory.get()
	all := []wire.RaftServer{}
	for _, server := range s.configuration().Servers {
		name := wire.NodeName(server.ID)
		_, addr := peer.SplitAddress(server.Address)
		p, known := peers[name]
		if p.Addr != "" {
			addr = p.Addr
		}
		all = append(all, wire.RaftServer{
			Name: name, Address: addr, Voter: server.Suffrage == raft.Voter,
			Leader: name == leader, Alive: p.Alive || name == leader || s.reaches(name, known),
		})
	}
	slices.SortFunc(all, func(a, b wire.RaftServer) int { return compareNames(a.Name, b.Name) })
	return all
}

// reaches reports whether this node is the leader and its heartbeats reach the server.
// That covers servers that gossip does not know yet, as after a restart, and those that
// gossip wrongly considers dead.
func (s *Store) reaches(name wire.NodeName, known bool) bool {
	return s.isLeader() && (s.heartbeats.reaches(name) || !known && !s.heartbeats.failing(name))
}

// Answers reports whether an agent of this deployment responds on its Raft port. A
// response proves that it is alive, whatever gossip and heartbeats say. No response proves
// nothing.
func (s *Store) Answers(ctx context.Context, name wire.NodeName) bool {
	_, answered := s.statusOf(ctx, name)
	return answered
}

// statusOf asks an agent directly. An agent of another deployment counts as silent.
func (s *Store) statusOf(ctx context.Context, name wire.NodeName) (_ StatusReply, answered bool) {
	to := Peer{Name: name, Addr: s.addrOf(name)}
	if to.Addr == "" {
		return StatusReply{}, false
	}

	var reported StatusReply
	if s.membership.call(ctx, to, "Status", struct{}{}, &reported) != nil {
		return StatusReply{}, false
	}
	return reported, reported.Cluster != "" && reported.Cluster == s.Deployment()
}

// addrOf returns an agent's address from gossip, or else from Raft's configuration. It
// returns "" if neither has one.
func (s *Store) addrOf(name wire.NodeName) string {
	if p := s.directory.get()[name]; p.Addr != "" {
		return p.Addr
	}
	server, _ := s.server(name)
	_, addr := peer.SplitAddress(server.Address)
	return addr
}

// TransferLeadership makes the given voter the leader, or any live voter if to is empty.
// It returns once this node knows the new leader, and may be called on any node.
//
// Errors: ErrInvalidArgument (to is not a voter), ErrConflict (there is no other voter, or
// the target did not take over), ErrNoLeader, ErrOutcomeUnknown (the leader did not reply,
// or ctx ended first).
func (s *Store) TransferLeadership(ctx context.Context, to wire.NodeName) error {
	former := s.Status().Leader
	err := s.operate(ctx, "Transfer", OperateArgs{to}, s.transferHere)
	if err != nil && wire.CodeOf(err) != wire.CodeOutcomeUnknown {
		return err
	}
	return s.waitForLeader(ctx, func(leader wire.NodeName) bool {
		return leader != "" && (leader == to || to == "" && leader != former)
	})
}

func (s *Store) transferHere(ctx context.Context, to wire.NodeName) error {
	if to == s.cfg.Node {
		return nil // it leads already
	}
	voters := 0
	for _, v := range s.Status().Voters {
		if v != s.cfg.Node && (to == "" || v == to) {
			voters++
		}
	}
	if voters == 0 && to != "" {
		return wire.InField("to", wire.Errorf(wire.CodeInvalidArgument, "agent %q is not a voter: choose one of the voters", to))
	}
	if voters == 0 {
		return wire.Errorf(wire.CodeConflict, "there is no other voter: start more agents first")
	}
	return s.membership.change(ctx, func() error {
		target := cmp.Or(to, s.successor())
		if err := s.handOver(target); err != nil {
			return wire.Errorf(wire.CodeConflict, "leadership was not transferred: %s (%v)", s.diagnoseTransfer(ctx, target), err)
		}
		return nil
	})
}

// diagnoseTransfer asks the target of a failed transfer for the cause, and returns it
// with the remedy. Raft itself usually reports only a timeout.
func (s *Store) diagnoseTransfer(ctx context.Context, name wire.NodeName) string {
	if name == "" {
		return "no other voter is alive; start one"
	}
	target := Peer{Name: name, Addr: s.addrOf(name)}
	var status StatusReply
	switch err := s.membership.call(ctx, target, "Status", struct{}{}, &status); {
	case err != nil:
		return fmt.Sprintf("agent %s is unreachable at %s; start it, open its Raft port, or choose another voter", name, target.Addr)
	case status.DiskFull:
		return fmt.Sprintf("the disk of agent %s is full; free space for its data directory, or choose another voter", name)
	}
	return fmt.Sprintf("agent %s did not take over in time; retry, or run framedb doctor on its node", name)
}

// waitForLeader waits until this node knows a leader that accept approves.
func (s *Store) waitForLeader(ctx context.Context, accept func(wire.NodeName) bool) error {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	tick := time.NewTicker(readyPoll)
	defer tick.Stop()
	for !accept(s.Status().Leader) {
		select {
		case <-tick.C:
		case <-s.closing:
			return noLeader("the agent is stopping")
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", wire.Errorf(wire.CodeOutcomeUnknown, "the new leader is not known yet"), ctx.Err())
		}
	}
	return nil
}

// Forget removes a permanently lost agent from Raft's configuration. An unknown name is
// not an error. It may be called on any node. An agent may also forget itself before it is
// retired; it then does not rejoin until it restarts.
//
// Errors: ErrConflict (the agent is alive, or those left would have no
// majority), ErrNoLeader, ErrOutcomeUnknown (the leader gave no answer, or ctx
// ended first; it may be repeated).
func (s *Store) Forget(ctx context.Context, name wire.NodeName) error {
	if name != s.cfg.Node {
		if s.directory.get()[name].Alive || s.Answers(ctx, name) {
			return wire.Errorf(wire.CodeConflict, "agent %q is alive: stop it first", name)
		}
		return s.operate(ctx, "Forget", OperateArgs{name}, s.forgetHere)
	}
	s.membership.setLeaving(true)
	err := s.forgetMyself(ctx)
	if err != nil {
		s.membership.setLeaving(false)
	}
	return err
}

func (s *Store) forgetMyself(ctx context.Context) error {
	if s.isLeader() {
		if err := s.TransferLeadership(ctx, ""); err != nil {
			return err
		}
	}
	return s.operate(ctx, "Forget", OperateArgs{s.cfg.Node}, s.forgetHere)
}

func (s *Store) forgetHere(ctx context.Context, name wire.NodeName) error {
	return s.membership.change(ctx, func() error {
		if _, known := s.server(name); !known {
			return nil
		}
		return s.membership.remove(name)
	})
}

// OperateArgs names the agent that an operator's call applies to.
type OperateArgs struct{ Name wire.NodeName }

// OperateReply holds the error, if any.
type OperateReply struct{ Failure *wire.Error }

// Transfer transfers leadership if this node is the leader.
func (r *rpcService) Transfer(args *OperateArgs, reply *OperateReply) error {
	return r.operate(args, reply, r.s.transferHere)
}

// Forget removes a server if this node leads.
func (r *rpcService) Forget(args *OperateArgs, reply *OperateReply) error {
	return r.operate(args, reply, r.s.forgetHere)
}

func (r *rpcService) operate(args *OperateArgs, reply *OperateReply, local func(context.Context, wire.NodeName) error) error {
	ctx, cancel := context.WithTimeout(r.s.membership.ctx, 2*changeTimeout)
	defer cancel()
	reply.Failure = wire.AsError(local(ctx, args.Name))
	return nil
}

// operate calls local if this node is the leader, and otherwise sends an RPC
// to the leader. It uses a separate connection, because leaderLink closes when leadership
// changes.
func (s *Store) operate(ctx context.Context, method string, args OperateArgs, local func(context.Context, wire.NodeName) error) error {
	if s.isLeader() {
		return local(ctx, args.Name)
	}
	leader, addr := s.currentLeader()
	if leader == "" {
		return noLeader("there is no leader at the moment; nothing was changed")
	}
	var reply OperateReply
	err := s.port.Ask(ctx, leader, addr, method, &args, &reply)
	switch code := wire.CodeOf(err); {
	case err == nil:
		return replyError(reply.Failure)
	case code == wire.CodeUnavailable || code == wire.CodeForbidden || code == wire.CodeInternal:
		return noLeader(err.Error())
	}
	return err
}

// leave transfers leadership before this node stops, which saves the others an election
// timeout. It takes at most Membership.HandOver.
func (s *Store) leave() {
	if !s.handsOver.Load() || !s.isLeader() || len(s.Status().Voters) < 2 {
		return
	}
	done := make(chan struct{})
	go func() { // returns at the latest when Raft stops
		defer close(done)
		_ = s.handOver("")
	}()
	select {
	case <-done:
	case <-time.After(s.cfg.Membership.HandOver):
	}
}
