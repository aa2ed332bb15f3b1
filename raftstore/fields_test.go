//lint:file-ignore U1000 checkRaftFields reads the fields by reflection.

package raftstore

import (
	"reflect"
	"strings"
	"sync"
	"testing"

	"github.com/hashicorp/raft"
)

// otherRaft has Raft's fields. Its parameters are the types that a test changes.
type otherRaft[Future, Number any, Key comparable, Follower any] struct {
	applyCh, configurationChangeCh, leadershipTransferCh chan *Future

	lastLock                                                       sync.Mutex
	lastLogIndex, lastLogTerm, lastSnapshotIndex, lastSnapshotTerm Number

	leaderState struct{ replState map[Key]Follower }
}

func TestRaftFieldsAreChecked(t *testing.T) {
	t.Parallel()
	type (
		future    struct{ ShutdownCh chan struct{} }
		follower  struct{ triggerDeferErrorCh chan error }
		noChannel struct{ triggerDeferErrorCh int }
	)

	for name, c := range map[string]struct {
		raft    any
		refused string
	}{
		"this Raft":     {new(raft.Raft), ""},
		"equal fields":  {new(otherRaft[future, uint64, raft.ServerID, *follower]), ""},
		"no fields":     {new(struct{}), "applyCh.ShutdownCh"},
		"other futures": {new(otherRaft[int, uint64, raft.ServerID, *follower]), "applyCh.ShutdownCh"},
		"other numbers": {new(otherRaft[future, int64, raft.ServerID, *follower]), "lastLogIndex"},
		"other keys":    {new(otherRaft[future, uint64, int, *follower]), "leaderState.replState "},
		"no pointers":   {new(otherRaft[future, uint64, raft.ServerID, follower]), "leaderState.replState "},
		"no queue":      {new(otherRaft[future, uint64, raft.ServerID, *struct{}]), "triggerDeferErrorCh"},
		"no channel":    {new(otherRaft[future, uint64, raft.ServerID, *noChannel]), "triggerDeferErrorCh"},
	} {
		err := checkRaftFields(reflect.TypeOf(c.raft))
		switch {
		case c.refused == "" && err != nil:
			t.Errorf("%s: got %v, want no error", name, err)
		case c.refused != "" && (err == nil || !strings.Contains(err.Error(), c.refused)):
			t.Errorf("%s: got %v, want an error that names %s", name, err, c.refused)
		}
	}
}
