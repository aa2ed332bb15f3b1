package raftstore

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// Stored is what the directory of a stopped agent says about its deployment.
type Stored struct {
	// View may lack the latest changes, and may have some that were never committed.
	View *state.View
	// Deployment is as [Store.Deployment].
	Deployment string
}

// ReadStored replays the log in dir without starting Raft, and adds nothing to it.
//
// Errors: ErrNotFound (dir has no log), and those of [Open].
func ReadStored(dir string) (_ Stored, err error) {
	if _, err := os.Stat(filepath.Join(dir, logDir)); errors.Is(err, fs.ErrNotExist) {
		return Stored{}, wire.Errorf(wire.CodeNotFound, "%s has no Raft log", dir)
	}

	logs, err := openLogStore(dir, "", func(time.Duration) {})
	if err != nil {
		return Stored{}, err
	}
	defer func() { err = errors.Join(err, logs.close()) }()

	snaps, err := openSnapshots(logs, &raftLogger{log: slog.New(slog.DiscardHandler)})
	if err != nil {
		return Stored{}, err
	}

	view, err := replayLog(logs, snaps)
	if err != nil {
		return Stored{}, damaged(dir, fmt.Errorf("read the log and the snapshots: %w", err))
	}
	return Stored{View: view, Deployment: logs.record().deploymentID()}, nil
}

// replayLog applies the entries that follow the newest readable snapshot.
func replayLog(logs *logStore, snaps *snapshots) (*state.View, error) {
	st, restored, err := restoreNewest(snaps)
	if err != nil {
		return nil, err
	}

	for index := restored + 1; index <= logs.log.Last(); index++ {
		var entry raft.Log
		if err := logs.GetLog(index, &entry); err != nil {
			return nil, err
		}
		if entry.Type == raft.LogCommand {
			st.Apply(index, entry.Data)
		}
	}
	return st.View(), nil
}

// restoreNewest returns the state of the newest readable snapshot, and its index. Without
// snapshots, that is the empty state.
func restoreNewest(snaps *snapshots) (_ *state.State, index uint64, err error) {
	all, err := snaps.List()
	if err != nil {
		return nil, 0, err
	}

	st := state.New()
	for _, shot := range all {
		if err = restoreSnapshot(st, snaps, shot.ID); err == nil {
			return st, shot.Index, nil
		}
	}
	return st, 0, err
}

func restoreSnapshot(st *state.State, snaps *snapshots, id string) error {
	_, content, err := snaps.Open(id)
	if err != nil {
		return err
	}
	defer content.Close()

	return st.Restore(content)
}
