package raftstore

import (
	"reflect"
	"sync"

	"github.com/hashicorp/raft"
)

// lastEntries points to Raft's cache of where its log and its snapshot end. Raft has no method
// that corrects this cache; see https://github.com/hashicorp/raft/issues/697.
type lastEntries struct {
	mu                          *sync.Mutex // guards the values below
	logIndex, logTerm           *uint64
	snapshotIndex, snapshotTerm *uint64
}

// lastEntriesOf returns the cache of r.
func lastEntriesOf(r *raft.Raft) lastEntries {
	return lastEntries{
		mu:            fieldOf[sync.Mutex](r, "lastLock"),
		logIndex:      fieldOf[uint64](r, "lastLogIndex"),
		logTerm:       fieldOf[uint64](r, "lastLogTerm"),
		snapshotIndex: fieldOf[uint64](r, "lastSnapshotIndex"),
		snapshotTerm:  fieldOf[uint64](r, "lastSnapshotTerm"),
	}
}

// fieldOf points to an unexported field of r. checkRaftFields must have found that it has type T.
func fieldOf[T any](r *raft.Raft, name string) *T {
	return (*T)(reflect.ValueOf(r).Elem().FieldByName(name).Addr().UnsafePointer())
}
