package raftstore

import (
	"fmt"
	"reflect"
	"strings"
	"sync"

	"github.com/hashicorp/raft"
)

// checkRaftFields returns an error unless t, the type of Raft, has the unexported fields that await,
// lastEntries and catchUpQueues reach by reflection. These rely on the check.
func checkRaftFields(t reflect.Type) error {
	isSignal, isNumber := isType[chan struct{}], isType[uint64]

	for _, field := range []struct {
		path    string
		matches func(reflect.Type) bool
	}{
		{"applyCh.ShutdownCh", isSignal},
		{"configurationChangeCh.ShutdownCh", isSignal},
		{"leadershipTransferCh.ShutdownCh", isSignal},

		{"lastLock", isType[sync.Mutex]},
		{"lastLogIndex", isNumber},
		{"lastLogTerm", isNumber},
		{"lastSnapshotIndex", isNumber},
		{"lastSnapshotTerm", isNumber},

		{"leaderState.replState", isMapOfFollowers},
		{"leaderState.replState.triggerDeferErrorCh", isChannel},
	} {
		if found := typeAt(t, field.path); found == nil || !field.matches(found) {
			return fmt.Errorf("this build has an unknown version of hashicorp/raft, whose field %s is missing or "+
				"has another type: build FrameDB with the version in its go.mod", field.path)
		}
	}
	return nil
}

func isType[T any](t reflect.Type) bool { return t == reflect.TypeFor[T]() }

func isChannel(t reflect.Type) bool { return t.Kind() == reflect.Chan }

func isMapOfFollowers(t reflect.Type) bool {
	return t.Kind() == reflect.Map && isType[raft.ServerID](t.Key()) && t.Elem().Kind() == reflect.Pointer
}

// typeAt returns the type of a nested field, or nil. The path leads through pointers, channels and maps.
func typeAt(t reflect.Type, path string) reflect.Type {
	for name := range strings.SplitSeq(path, ".") {
		for t.Kind() == reflect.Pointer || t.Kind() == reflect.Chan || t.Kind() == reflect.Map {
			t = t.Elem()
		}
		if t.Kind() != reflect.Struct {
			return nil
		}

		field, found := t.FieldByName(name)
		if !found {
			return nil
		}
		t = field.Type
	}
	return t
}
