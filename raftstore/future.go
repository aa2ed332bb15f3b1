package raftstore

import (
	"reflect"

	"github.com/hashicorp/raft"
)

// await returns the result of a request to Raft, or raft.ErrRaftShutdown once Raft has stopped.
//
// A Raft that shuts down never answers the futures in its queues, and their Error blocks for
// ever unless they have a ShutdownCh. Raft sets that field only in its own futures, and their
// types are unexported. A future that is no pointer has failed before it was queued.
func (s *Store) await(f raft.Future) error {
	if future := reflect.ValueOf(f); future.Kind() == reflect.Pointer {
		future.Elem().FieldByName("ShutdownCh").Set(reflect.ValueOf(s.stopped))
	}
	return f.Error()
}
