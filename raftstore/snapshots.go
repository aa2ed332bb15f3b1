package raftstore

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/framedb/framedb/internal/lib/atomicfile"
)

// retainSnapshots is how many snapshots stay: the newest, and one more in case
// the newest turns out to be damaged.
const retainSnapshots = 2

// snapshotDir is Raft's name for the directory of its snapshots.
const snapshotDir = "snapshots"

// tmpSuffix ends the name of a snapshot that is being written.
const tmpSuffix = ".tmp"

// snapshots wraps Raft's file snapshot store and removes incomplete snapshots. Raft leaves
// one behind after each crash or failed attempt, which would fill the disk.
type snapshots struct {
	*raft.FileSnapshotStore
	dir    string
	growth *growth
	// expected is the end of the leader's snapshot that Raft creates next, or nil.
	expected atomic.Pointer[entryID]
	// discardLog deletes all entries. Raft's main goroutine calls it before it overrules snapshots.
	discardLog func() error
}

// entryID identifies an entry.
type entryID struct{ index, term uint64 }

// openSnapshots opens or creates the snapshot directory next to the log.
func openSnapshots(logs *logStore, log hclog.Logger) (*snapshots, error) {
	dir := logs.dir
	store, err := raft.NewFileSnapshotStoreWithLogger(dir, retainSnapshots, log)
	if err != nil {
		return nil, fmt.Errorf("snapshots in %s: %w", dir, explainWriteError(dir, err))
	}
	if err := atomicfile.SyncDir(dir); err != nil {
		return nil, fmt.Errorf("snapshots in %s: %w", dir, explainWriteError(dir, err))
	}
	s := &snapshots{FileSnapshotStore: store, dir: filepath.Join(dir, snapshotDir), growth: logs.growth}
	return s, s.removeUnfinished("*")
}

// removeUnfinished removes the unfinished snapshots whose names match.
func (s *snapshots) removeUnfinished(pattern string) error {
	left, err := fs.Glob(os.DirFS(s.dir), pattern+tmpSuffix)
	if err != nil {
		return fmt.Errorf("unfinished snapshots: %w", err)
	}
	for _, name := range left {
		if err := os.RemoveAll(filepath.Join(s.dir, name)); err != nil {
			return fmt.Errorf("unfinished snapshot: %w", err)
		}
	}
	return nil
}

// Create starts a snapshot, and cleans up if that fails.
func (s *snapshots) Create(version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration, configurationIndex uint64, trans raft.Transport) (raft.SnapshotSink, error) {
	overruled, err := s.overruledBy(entryID{index, term})
	if err != nil {
		return nil, err
	}

	sink, err := s.FileSnapshotStore.Create(version, index, term, configuration, configurationIndex, trans)
	if err != nil {
		return nil, errors.Join(explainWriteError(filepath.Dir(s.dir), err), s.removeUnfinished(fmt.Sprintf("%d-%d-*", term, index)))
	}
	return &snapshotSink{
		SnapshotSink: sink, unfinished: filepath.Join(s.dir, sink.ID()+tmpSuffix),
		growth: s.growth, covers: s.growth.bytes.Load(), overruled: overruled, discardLog: s.discardLog,
	}, nil
}

// overruledBy returns the directories of the snapshots that reach beyond one from the leader, newest
// first. They hold entries from Recover that the leader lacks, and Raft would prefer them at its next
// start. A snapshot that this node takes itself overrules none, because it may just be late.
func (s *snapshots) overruledBy(last entryID) (dirs []string, err error) {
	expected := s.expected.Load()
	if expected == nil || *expected != last || !s.expected.CompareAndSwap(expected, nil) {
		return nil, nil
	}

	all, err := s.List()
	if err != nil {
		return nil, fmt.Errorf("look for snapshots: %w", err)
	}
	for _, own := range all {
		if own.Index > last.index || own.Term > last.term {
			dirs = append(dirs, filepath.Join(s.dir, own.ID))
		}
	}

	return dirs, nil
}

// removeSnapshots removes the snapshots in dirs for good. It renames each first, so that a crash
// leaves only what Open removes.
func removeSnapshots(dirs []string) error {
	for _, dir := range dirs {
		err := os.Rename(dir, dir+tmpSuffix)
		if errors.Is(err, fs.ErrNotExist) { // Raft has removed it as the oldest
			err = nil
		}
		if err := errors.Join(err, atomicfile.SyncDir(filepath.Dir(dir)), os.RemoveAll(dir+tmpSuffix)); err != nil {
			return fmt.Errorf("remove a snapshot that the leader has replaced: %w", err)
		}
	}

	return nil
}

// snapshotSink removes what a failed Close or Cancel leaves.
type snapshotSink struct {
	raft.SnapshotSink
	unfinished   string
	overruled    []string // see overruledBy
	discardLog   func() error
	growth       *growth
	covers, size int64 // log bytes that the snapshot replaces, and its own size
}

func (s *snapshotSink) Write(b []byte) (int, error) {
	n, err := s.SnapshotSink.Write(b)
	s.size += int64(n)
	return n, err
}

// Close commits the snapshot, or removes it on an error.
func (s *snapshotSink) Close() error {
	if err := s.makeWay(); err != nil {
		return errors.Join(err, s.Cancel())
	}

	if err := s.SnapshotSink.Close(); err != nil {
		return errors.Join(err, os.RemoveAll(s.unfinished))
	}
	s.growth.snapshot(s.covers, s.size)

	return removeSnapshots(s.overruled)
}

// makeWay removes all of an overruled history but its newest snapshot. That one stays until this one is
// complete, because a crash must not leave the node without any.
func (s *snapshotSink) makeWay() error {
	if len(s.overruled) == 0 {
		return nil
	}

	// The log may begin far behind this snapshot. Raft could not start with that gap after a crash.
	if err := s.discardLog(); err != nil {
		return err
	}

	// Raft keeps only the two newest snapshots, and might otherwise remove this one.
	return removeSnapshots(s.overruled[1:])
}

// Cancel drops the snapshot.
func (s *snapshotSink) Cancel() error {
	return errors.Join(s.SnapshotSink.Cancel(), os.RemoveAll(s.unfinished))
}
