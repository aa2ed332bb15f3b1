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
	"github.com/framedb/framedb/raftstore/peer"
	"github.com/framedb/framedb/raftstore/state"
)

// Stored is what the directory of a stopped agent says about its deployment.
type Stored struct {
	// View may lack the latest changes, and may have some that were never committed.
	View *state.View
	// Deployment is as [Store.Deployment].
	Deployment string
	// RaftAddrs has the host:port of each server in Raft's latest configuration.
	RaftAddrs map[wire.NodeName]string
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

	view, configuration, err := replayLog(logs, snaps)
	if err != nil {
		return Stored{}, damaged(dir, fmt.Errorf("read the log and the snapshots: %w", err))
	}

	addrs := map[wire.NodeName]string{}
	for _, server := range configuration.Servers {
		name, addr := peer.SplitAddress(server.Address)
		addrs[name] = addr
	}
	return Stored{View: view, Deployment: logs.record().deploymentID(), RaftAddrs: addrs}, nil
}

// replayLog applies the entries that follow the newest readable snapshot.
func replayLog(logs *logStore, snaps *snapshots) (*state.View, raft.Configuration, error) {
	st, restored, err := restoreNewest(snaps)
	if err != nil {
		return nil, raft.Configuration{}, err
	}

	configuration := restored.Configuration
	for index := restored.Index + 1; index <= logs.log.Last(); index++ {
		var entry raft.Log
		if err := logs.GetLog(index, &entry); err != nil {
			return nil, raft.Configuration{}, err
		}

		switch entry.Type {
		case raft.LogCommand:
			st.Apply(index, entry.Data)
		case raft.LogConfiguration:
			configuration = raft.DecodeConfiguration(entry.Data)
		}
	}
	return st.View(), configuration, nil
}

// restoreNewest returns the state of the newest readable snapshot, and its description. Without
// snapshots, both are empty.
func restoreNewest(snaps *snapshots) (*state.State, raft.SnapshotMeta, error) {
	all, err := snaps.List()
	if err != nil {
		return nil, raft.SnapshotMeta{}, err
	}

	st := state.New()
	for _, shot := range all {
		if err = restoreSnapshot(st, snaps, shot.ID); err == nil {
			return st, *shot, nil
		}
	}
	return st, raft.SnapshotMeta{}, err
}

func restoreSnapshot(st *state.State, snaps *snapshots, id string) error {
	_, content, err := snaps.Open(id)
	if err != nil {
		return err
	}
	defer content.Close()

	return st.Restore(content)
}
