package raftstore

import (
	"errors"
	"math"
	"slices"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// placeholderType marks an entry that has only an index and a term. Raft does not know this type,
// so it would panic rather than apply one.
const placeholderType raft.LogType = math.MaxUint8

var errPlaceholder = errors.New("the entries were replaced by a snapshot")

// boundaryLog lets a follower match the leader's entries where its snapshot ends. Raft looks for
// them only in the log, so it would reject them and install the same snapshot again and again.
type boundaryLog struct {
	*logStore
	attached atomic.Bool // set after the fields below
	raft     *raft.Raft
	last     lastEntries
}

// attach connects the log to the Raft that has started on it.
func (b *boundaryLog) attach(r *raft.Raft) {
	b.raft, b.last = r, lastEntriesOf(r)
	b.attached.Store(true)
}

// GetLog returns the stored entry. A follower gets a placeholder for the snapshot's last entry.
func (b *boundaryLog) GetLog(index uint64, entry *raft.Log) error {
	err := b.logStore.GetLog(index, entry)
	if !errors.Is(err, raft.ErrLogNotFound) || !b.attached.Load() || b.raft.State() == raft.Leader {
		return err
	}

	b.last.mu.Lock()
	defer b.last.mu.Unlock()
	if index != *b.last.snapshotIndex {
		return err
	}
	*entry = raft.Log{Index: index, Term: *b.last.snapshotTerm, Type: placeholderType}
	return nil
}

// DeleteRange deletes entries. If none remain, it makes Raft continue at the snapshot. Raft would
// otherwise still count the entries that it deleted when it installed that snapshot.
func (b *boundaryLog) DeleteRange(minIndex, maxIndex uint64) error {
	err := b.logStore.DeleteRange(minIndex, maxIndex)
	if !b.attached.Load() {
		return err
	}

	b.last.mu.Lock()
	defer b.last.mu.Unlock()
	// This node's own snapshot may finish after a newer one was installed. Raft then caches the older one.
	if b.isEmpty() && *b.last.snapshotIndex >= b.raft.AppliedIndex() {
		*b.last.logIndex, *b.last.logTerm = *b.last.snapshotIndex, *b.last.snapshotTerm
	}
	return err
}

// discard deletes all entries, and leaves Raft as if it had started without any. A detached log keeps
// them, because Raft would still count them.
func (b *boundaryLog) discard() error {
	if b.isEmpty() || !b.attached.Load() {
		return nil
	}
	err := b.logStore.DeleteRange(b.log.First(), b.log.Last())

	b.last.mu.Lock()
	defer b.last.mu.Unlock()
	if b.isEmpty() {
		*b.last.logIndex, *b.last.logTerm = 0, 0
	}

	return err
}

// boundaryTransport is the leader's side of boundaryLog. It skips entries that a follower has already
// compacted, and keeps placeholders from being replicated.
type boundaryTransport struct{ fullTransport }

func (t boundaryTransport) AppendEntries(id raft.ServerID, to raft.ServerAddress, args *raft.AppendEntriesRequest, reply *raft.AppendEntriesResponse) error {
	// A leader may have stepped down while it read the entries.
	if slices.ContainsFunc(args.Entries, func(entry *raft.Log) bool { return entry.Type == placeholderType }) {
		return errPlaceholder
	}

	if err := t.fullTransport.AppendEntries(id, to, args, reply); err != nil {
		return err
	}

	// Raft sets NoRetryBackoff when the previous entry is missing or differs.
	if !reply.NoRetryBackoff || reply.LastLog <= args.PrevLogEntry+1 || len(args.Entries) == 0 {
		return nil
	}

	// The follower's last entry is sent again, so that it must find the one before in its log. An
	// older agent would confirm its last entry from Raft's cache, even after it has deleted it.
	return t.fullTransport.AppendEntries(id, to, skipEntries(*args, reply.LastLog-1), reply)
}

// skipEntries returns the request without the entries up to index. The follower then checks the last
// skipped entry, and a match proves that it has all earlier ones.
func skipEntries(args raft.AppendEntriesRequest, index uint64) *raft.AppendEntriesRequest {
	for len(args.Entries) > 0 && args.Entries[0].Index <= index {
		args.PrevLogEntry, args.PrevLogTerm = args.Entries[0].Index, args.Entries[0].Term
		args.Entries = args.Entries[1:]
	}
	return &args
}
