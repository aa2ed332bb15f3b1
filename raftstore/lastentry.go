package raftstore

import (
	"reflect"
	"sync"

	"github.com/hashicorp/raft"
)

// lastEntries points to Raft's cache of where its log and its snapshot end. Raft has no method
// that corrects this cache.
type lastEntries struct {
	mu                          *sync.Mutex // guards the values below
	logIndex, logTerm           *uint64
	snapshotIndex, snapshotTerm *uint64
}

// findLastEntries returns false if this version of Raft has other fields.
func findLastEntries(r *raft.Raft) (last lastEntries, ok bool) {
	ok = findField(r, "lastLock", &last.mu) &&
		findField(r, "lastLogIndex", &last.logIndex) &&
		findField(r, "lastLogTerm", &last.logTerm) &&
		findField(r, "lastSnapshotIndex", &last.snapshotIndex) &&
		findField(r, "lastSnapshotTerm", &last.snapshotTerm)
	return last, ok
}

// findField points target to an unexported field of r, if that exists and has type T.
func findField[T any](r *raft.Raft, name string, target **T) bool {
	field := reflect.ValueOf(r).Elem().FieldByName(name)
	if !field.IsValid() || field.Type() != reflect.TypeFor[T]() {
		return false
	}
	*target = (*T)(field.Addr().UnsafePointer())
	return true
}
