package raftstore

import (
	"reflect"
	"sync"

	"github.com/hashicorp/go-hclog"
)

// raftIssue describes the faults that lastEntries and inbox work around.
const raftIssue = "https://github.com/hashicorp/raft/issues/697"

// lastEntries points to Raft's cache of where its log and its snapshot end. Raft has no method
// that corrects this cache.
type lastEntries struct {
	mu                          *sync.Mutex // guards the values below
	logIndex, logTerm           *uint64
	snapshotIndex, snapshotTerm *uint64
}

// findLastEntries finds the cache in r, a *raft.Raft. If this version of Raft has other fields, it logs
// a warning and returns false.
func findLastEntries(r any, log hclog.Logger) (last lastEntries, ok bool) {
	ok = findField(r, "lastLock", &last.mu) &&
		findField(r, "lastLogIndex", &last.logIndex) &&
		findField(r, "lastLogTerm", &last.logTerm) &&
		findField(r, "lastSnapshotIndex", &last.snapshotIndex) &&
		findField(r, "lastSnapshotTerm", &last.snapshotTerm)
	if !ok {
		log.Warn("this build has an unknown version of hashicorp/raft, so a follower may never catch up after a snapshot; "+
			"build FrameDB with the version in its go.mod", "issue", raftIssue)
	}

	return last, ok
}

// findField points target to an unexported field of r, if that exists and has type T.
func findField[T any](r any, name string, target **T) bool {
	field := reflect.ValueOf(r).Elem().FieldByName(name)
	if !field.IsValid() || field.Type() != reflect.TypeFor[T]() {
		return false
	}
	*target = (*T)(field.Addr().UnsafePointer())
	return true
}
