package raftstore

import (
	"errors"
	"math"
	"slices"
	"strconv"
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
	raft atomic.Pointer[raft.Raft] // nil while Raft starts
}

// GetLog returns the stored entry. A follower gets a placeholder for the snapshot's last entry, and
// for the next one while its log is empty.
func (b *boundaryLog) GetLog(index uint64, entry *raft.Log) error {
	err := b.logStore.GetLog(index, entry)
	r := b.raft.Load()
	if !errors.Is(err, raft.ErrLogNotFound) || r == nil || r.State() == raft.Leader {
		return err
	}

	last, ok := lastInSnapshot(r)
	switch {
	case ok && index == last.Index:
		*entry = last
	case ok && index == last.Index+1 && b.isEmpty():
		// Raft still counts the entries that it deleted for the snapshot. Term 0 conflicts with
		// every entry, so Raft stores the leader's in their place.
		*entry = raft.Log{Index: index, Type: placeholderType}
	default:
		return err
	}
	return nil
}

// lastInSnapshot returns a placeholder for the last entry of the snapshot that Raft uses. The newest
// snapshot on disk may be another one, which Raft could not restore.
func lastInSnapshot(r *raft.Raft) (_ raft.Log, ok bool) {
	stats := r.Stats()
	index, indexErr := strconv.ParseUint(stats["last_snapshot_index"], 10, 64)
	term, termErr := strconv.ParseUint(stats["last_snapshot_term"], 10, 64)
	return raft.Log{Index: index, Term: term, Type: placeholderType}, indexErr == nil && termErr == nil && index > 0
}

// boundaryTransport is the leader's side of boundaryLog. It skips entries that a follower has already
// compacted, and keeps placeholders from being replicated or committed.
type boundaryTransport struct{ fullTransport }

func (t boundaryTransport) AppendEntries(id raft.ServerID, to raft.ServerAddress, args *raft.AppendEntriesRequest, reply *raft.AppendEntriesResponse) error {
	// A leader may have stepped down while it read the entries.
	if slices.ContainsFunc(args.Entries, func(entry *raft.Log) bool { return entry.Type == placeholderType }) {
		return errPlaceholder
	}

	// A follower would commit up to its own last index, even beyond what this message has matched.
	args.LeaderCommitIndex = min(args.LeaderCommitIndex, args.PrevLogEntry+uint64(len(args.Entries)))
	if err := t.fullTransport.AppendEntries(id, to, args, reply); err != nil {
		return err
	}

	// Raft sets NoRetryBackoff when the previous entry is missing or differs.
	if !reply.NoRetryBackoff || reply.LastLog <= args.PrevLogEntry || len(args.Entries) == 0 {
		return nil
	}
	return t.fullTransport.AppendEntries(id, to, skipEntries(*args, reply.LastLog), reply)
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
