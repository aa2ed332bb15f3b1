package raftstore

import (
	"bytes"
	"io"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/framedb/framedb/raftstore/state"
)

// pastEntries is what an inbox needs of the node's snapshots and log.
type pastEntries interface {
	// compacted returns an index up to which this node's snapshot agrees with the leader of a term.
	// It returns 0 unless that index is at least from.
	compacted(term, from uint64) uint64
	// isAsRecovered reports whether the node has nothing but the snapshot that Recover wrote.
	isAsRecovered() bool
	// expectSnapshot announces that Raft is about to install the leader's snapshot.
	expectSnapshot(last entryID)
}

// inbox stands between the transport and Raft's main goroutine, and keeps a late snapshot from taking
// this node back. Raft would install any snapshot of the current term and then delete its log,
// with entries that it has acknowledged (see https://github.com/hashicorp/raft/issues/697).
type inbox struct {
	fullTransport
	past pastEntries

	toRaft  chan raft.RPC
	closed  chan struct{}
	once    sync.Once      // closes closed
	working sync.WaitGroup // waits for run, and for the snapshots that are being discarded
}

func newInbox(transport fullTransport) *inbox {
	return &inbox{fullTransport: transport, toRaft: make(chan raft.RPC), closed: make(chan struct{})}
}

// start begins to pass on RPCs. Close ends that.
func (in *inbox) start(past pastEntries) {
	in.past = past
	in.working.Go(in.run)
}

// Consumer returns the RPCs for Raft.
func (in *inbox) Consumer() <-chan raft.RPC { return in.toRaft }

// Close closes the transport with its connections, and waits for the inbox's goroutines. Raft calls
// it after it has stopped.
func (in *inbox) Close() error {
	in.once.Do(func() { close(in.closed) })
	err := in.fullTransport.Close()
	in.working.Wait()

	return err
}

// run handles one RPC at a time, so no entries reach Raft between the check of a snapshot and its
// installation. Heartbeats take another path, but they do not change the log.
func (in *inbox) run() {
	for {
		select {
		case rpc := <-in.fullTransport.Consumer():
			in.handle(rpc)
		case <-in.closed:
			return
		}
	}
}

func (in *inbox) handle(rpc raft.RPC) {
	switch request := rpc.Command.(type) {
	case *raft.AppendEntriesRequest:
		if err := in.rewind(request); err != nil {
			rpc.Respond(&raft.AppendEntriesResponse{}, err)
			return
		}
		rpc.Command = in.withoutCompacted(*request)
	case *raft.InstallSnapshotRequest:
		last := entryID{request.LastLogIndex, request.LastLogTerm}
		isCurrent, hasLast := in.probe(request.RPCHeader, request.Term, last)
		if !isCurrent {
			break // Raft refuses it
		}

		// A node that has a snapshot's last entry also has all earlier ones.
		if hasLast || in.past.compacted(request.Term, last.index) > 0 {
			in.working.Go(func() { discardSnapshot(rpc, request.Term) })
			return
		}
		in.past.expectSnapshot(last)
	}

	in.pass(rpc)
}

// rewind takes a recovered node back to the first entry, if the leader begins there. That leader has
// found no entry in common and sends no snapshot, so Raft would keep the recovered state and skip
// the leader's entries up to its index.
func (in *inbox) rewind(request *raft.AppendEntriesRequest) error {
	if len(request.Entries) == 0 || request.Entries[0].Index != 1 || !in.past.isAsRecovered() {
		return nil
	}

	// Raft may still have been busy with an earlier RPC.
	isCurrent, _ := in.probe(request.RPCHeader, request.Term, entryID{})
	if !isCurrent || !in.past.isAsRecovered() {
		return nil
	}

	// The first entry is the founders' configuration, which leaves the state empty.
	first := request.Entries[0]
	var empty bytes.Buffer
	if _, err := state.New().Snapshot().WriteTo(&empty); err != nil {
		return err
	}
	snapshot := &raft.InstallSnapshotRequest{
		RPCHeader: request.RPCHeader, Term: request.Term, SnapshotVersion: raft.SnapshotVersionMax, Size: int64(empty.Len()),
		LastLogIndex: first.Index, LastLogTerm: first.Term, Configuration: first.Data, ConfigurationIndex: first.Index,
	}

	in.past.expectSnapshot(entryID{first.Index, first.Term})
	return in.ask(raft.RPC{Command: snapshot, Reader: &empty}).Error
}

// ask gives Raft an RPC of the inbox's own, and waits for the answer.
func (in *inbox) ask(rpc raft.RPC) raft.RPCResponse {
	answers := make(chan raft.RPCResponse, 1)
	rpc.RespChan = answers
	in.pass(rpc)

	select {
	case answer := <-answers:
		return answer
	case <-in.closed:
		return raft.RPCResponse{Error: raft.ErrTransportShutdown}
	}
}

// pass gives an RPC to Raft. After Close, the transport ends the RPC itself.
func (in *inbox) pass(rpc raft.RPC) {
	select {
	case in.toRaft <- rpc:
	case <-in.closed:
	}
}

// probe reports whether a leader's term is current, and whether Raft finds an entry of that leader.
//
// Raft answers this question after all earlier RPCs. It also checks and stores the term, follows
// the sender, and counts the message as contact, as it would for the leader's own request.
func (in *inbox) probe(leader raft.RPCHeader, term uint64, entry entryID) (isCurrent, hasEntry bool) {
	question := &raft.AppendEntriesRequest{RPCHeader: leader, Term: term, PrevLogEntry: entry.index, PrevLogTerm: entry.term}
	reply, ok := in.ask(raft.RPC{Command: question}).Response.(*raft.AppendEntriesResponse)
	if !ok || reply.Term > term {
		return false, false
	}

	return true, reply.Success
}

// discardSnapshot acknowledges a snapshot without installing it. The leader reads the answer only
// after it has sent the whole snapshot.
func discardSnapshot(rpc raft.RPC, term uint64) {
	_, err := io.Copy(io.Discard, rpc.Reader)
	rpc.Respond(&raft.InstallSnapshotResponse{Term: term, Success: err == nil}, err)
}

// withoutCompacted returns the request without the entries that this node's snapshot contains. The
// leader continues behind a snapshot that was discarded. Raft would reject the entries there if it has
// compacted them, and the leader would send that snapshot again and again.
func (in *inbox) withoutCompacted(request raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	compacted := in.past.compacted(request.Term, request.PrevLogEntry+1)
	rest := skipEntries(request, compacted)
	if rest.PrevLogEntry < compacted { // no entry is left, and none needs a check
		rest.PrevLogEntry, rest.PrevLogTerm = 0, 0
	}

	// Raft would commit up to the end of its log. But a discarded snapshot leaves the log in place,
	// so entries beyond this request may be those of a former leader.
	rest.LeaderCommitIndex = min(rest.LeaderCommitIndex, rest.PrevLogEntry+uint64(len(rest.Entries)))

	return rest
}

// localHistory tells an inbox what this node has compacted.
type localHistory struct {
	raft  *raft.Raft
	logs  *logStore
	snaps *snapshots
}

func (h localHistory) isAsRecovered() bool {
	return h.logs.isEmpty() && h.raft.AppliedIndex() > 0 && h.raft.AppliedIndex() == h.logs.record().RecoveredAt
}

// expectSnapshot implements pastEntries. Only Recover writes snapshots that a leader may overrule.
func (h localHistory) expectSnapshot(last entryID) {
	if h.logs.record().RecoveredAt > 0 {
		h.snaps.expected.Store(&last)
	}
}

// compacted implements pastEntries. A snapshot holds committed entries, which every later leader has too.
func (h localHistory) compacted(term, from uint64) uint64 {
	applied := h.raft.AppliedIndex()
	if applied < from { // the usual case, which must not read the disk
		return 0
	}

	all, err := h.snaps.List()
	if err != nil || len(all) == 0 {
		return 0
	}
	newest := all[0]

	// Raft has applied less if the newest snapshot is damaged, or is still being installed.
	index := min(newest.Index, applied)
	if index < from || h.mayBeUncommitted(newest, term) || h.logContradicts(newest) {
		return 0
	}

	return index
}

// mayBeUncommitted reports whether a snapshot may come from Recover, which includes entries that the
// leader of term may lack. Recover gives its configuration the index 1. Once Raft has learned of a
// commit, it has matched its history with a leader's.
func (h localHistory) mayBeUncommitted(snapshot *raft.SnapshotMeta, term uint64) bool {
	// A leader whose directory was restored from a copy may use the snapshot's term again.
	mayBeOfAnotherLeader := snapshot.Term < term || h.isAsRecovered()

	return snapshot.ConfigurationIndex == 1 && mayBeOfAnotherLeader && h.raft.CommitIndex() == 0
}

// logContradicts reports whether Raft has installed a snapshot, but has not deleted the log that it
// replaces. The leader must then be free to overwrite that log, or to send a snapshot again.
func (h localHistory) logContradicts(snapshot *raft.SnapshotMeta) bool {
	var entry raft.Log
	err := h.logs.GetLog(snapshot.Index, &entry)

	return err == nil && entry.Term != snapshot.Term
}
