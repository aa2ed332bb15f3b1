package persistent

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"syscall"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/persistent/buckets/folders"
	"github.com/framedb/framedb/internal/persistent/startfault"
	"github.com/framedb/framedb/raftstore/state"
)

// A bucket on a node has its database in its folder, or, if it is older or that folder is on a network
// file system, in the data directory. What exists decides, so an operator may move one to the other.

// Folder is what a round knows of the folder of a bucket on this node. It is zero for other instances.
type Folder struct {
	// HasDatabase says that the database belongs into the folder.
	HasDatabase bool
	// Missing says why the folder cannot be seen. It is empty for a new bucket.
	Missing string
	// IfLost and Rebuild are the remedies for a database that is missing, and for one that is damaged.
	IfLost, Rebuild string
	// taken says why the folder is another agent's, with the remedy. The other fields are then zero.
	taken string
	// paused says why the database is stopped for a move.
	paused string
}

// dirOf returns nil unless the row is a bucket on this node, with a database of FrameDB's own.
func (w *worker) dirOf(row *wire.PersistentInstance) *folders.Dir {
	if !w.isBucket(row) || row.External != nil {
		return nil
	}
	return w.cfg.Buckets.Folders().Dir(row)
}

// locate chooses the driver of this round.
func (w *worker) locate(ctx context.Context, row *wire.PersistentInstance) (folder Folder, err error) {
	w.driver = w.cfg.Driver
	if hasMembers(row) {
		w.driver = copiesDriver{store: w.cfg.Store, node: w.cfg.Node, single: w.cfg.Driver}
		return folder, nil
	}
	if taken := w.holdFolder(row); taken != nil {
		return Folder{taken: wire.AsError(taken).Message}, w.abandon(ctx, row)
	}

	folders, keepsFolders := w.cfg.Driver.(deploy.FolderDriver)
	dir := w.dirOf(row)
	if !keepsFolders || dir == nil {
		return folder, nil
	}

	if err := w.cfg.Buckets.ReleaseMember(ctx, row); err != nil {
		return folder, err
	}

	folder = Folder{IfLost: dir.RemedyForLostDatabase(), Rebuild: dir.RepairCommand()}
	missing := dir.Probe()
	if missing != nil && (hadDatabase(row) || row.Status.Adoption != "") {
		folder.Missing = wire.AsError(missing).Message
	}

	folder.HasDatabase = row.Status.InFolder || dir.HasDatabase()
	if !folder.HasDatabase && !hadDatabase(row) && w.cfg.Buckets.Folders().TakesDatabases() {
		outside, err := folders.ObserveStorage(ctx, row.ID)
		if err != nil {
			return folder, err
		}

		label := outside.Data.Bucket
		isOwn := label == row.Bodies.Identity || (label == deploy.UnknownBucket && missing == nil)
		folder.HasDatabase = !isOwn
	}

	if folder.HasDatabase {
		w.driver = folders.InFolder(row.Bodies.Identity)
	}
	if row.Move.IsPaused() && row.Status.Phase != wire.PhaseRemoving {
		folder.paused, err = w.pauseForMove(ctx, row)
	}
	return folder, err
}

// hadDatabase reports whether an empty database would hide that data was lost.
func hadDatabase(row *wire.PersistentInstance) bool {
	return row.Status.ObservedGeneration > 0 || row.Status.Adoption == wire.AdoptionAsIs
}

// lostDatabase reports whether the files of a bucket's database are gone. Its server may still be
// running, and would acknowledge puts that no disk keeps. A rebuild waits for a missing folder too,
// because the disk would hide a database that is created below its mount point.
func (p *planner) lostDatabase() bool {
	mustNotCreate := hadDatabase(&p.Row) || p.Folder.Missing != ""
	return p.Folder.IfLost != "" && mustNotCreate && p.Seen.Data.Place == ""
}

// lostStatus names no server, so that callers get the reason at once.
func (p *planner) lostStatus() wire.StorageStatus {
	reason := fmt.Sprintf("its database is missing on node %s. %s", p.Row.Status.Owner, p.Folder.IfLost)
	if p.Folder.Missing != "" {
		reason = p.whyFolderIsMissing()
	}

	return p.serverlessStatus(reason)
}

// serverlessStatus is like unobservedStatus, but names no server.
func (p *planner) serverlessStatus(reason string) wire.StorageStatus {
	s := p.unobservedStatus(reason)
	s.URL, s.Socket, s.Ready = "", "", wire.StorageReplicas{}
	return s
}

// whyFolderIsMissing returns Folder.Missing with its remedy.
func (p *planner) whyFolderIsMissing() string {
	return fmt.Sprintf("%s. If you have a copy of that folder, put it there. If it is lost, run framedb bucket remove %s --keep-data, "+
		"create the bucket again, and restore a backup", p.Folder.Missing, p.Row.ID)
}

// withRebuildHint adds the remedy to the reason why a database does not start or is not the bucket's.
func (p *planner) withRebuildHint(failure string) string {
	if p.Folder.Rebuild == "" || p.Folder.Missing != "" || p.Past.diskRefused || p.Past.hasCure || !hadDatabase(&p.Row) {
		return failure
	}
	if move := p.Row.Move; move != nil && move.Stage == wire.MoveChecking { // the old folder has all that a repair would lose
		return failure
	}
	p.advisesRepair = true
	return fmt.Sprintf("%s. If the database is damaged, and you have no copy of it, run %s. %s", failure, p.Folder.Rebuild, findings.WhatRepairKeeps)
}

// withOwnerCure adds the remedy to a failure if a file of the database belongs to another user.
func (w *worker) withOwnerCure(in *Input, err error) error {
	if err == nil || startfault.HasCure(err) || !in.Bound || in.Seen.Data.Place == "" {
		return err
	}
	return startfault.WithCure(err, startfault.OwnerCure(in.Seen.Data.Place))
}

func isRefusalOfDisk(err error) bool {
	refusals := []error{wire.ErrDiskFull, syscall.ENOSPC, syscall.EROFS, fs.ErrPermission}
	return slices.ContainsFunc(refusals, func(refusal error) bool { return errors.Is(err, refusal) })
}

// stop ends the server of an instance, and keeps its files.
func (w *worker) stop(ctx context.Context) error {
	if local, isLocal := w.driver.(deploy.FolderStorage); isLocal {
		return local.StopStorage(ctx, w.cfg.ID)
	}
	return nil
}

// keepsFolder reports whether a removal must leave a bucket as it is, so that it can be adopted.
func keepsFolder(row *wire.PersistentInstance) bool {
	return row.Layout().Kind == wire.FilesOnNode && (row.Status.KeepData || row.Status.Adoption != "")
}

// dispose deletes what a removal may delete, and stops the rest.
func (w *worker) dispose(ctx context.Context, in *Input, secret state.Secret, report *wire.StorageStatus) error {
	row := &in.Row
	switch {
	case hasMembers(row):
		return w.disposeOfMembers(ctx, in, secret, report)
	case in.Folder.taken != "":
		w.cfg.Logger.Warn("the removal leaves a folder that is another agent's", "framedb_id", w.cfg.ID)
		return w.keepFolder(ctx, row) // the driver is that of the data directory
	case w.isBucket(row) && keepsFolder(row):
		return w.keepFolder(ctx, row)
	case w.isBucket(row):
		if err := w.cfg.Buckets.CheckRemoval(row); err != nil {
			return err
		}
	}

	if !in.Folder.HasDatabase {
		if err := w.removeBucket(ctx, in, secret); err != nil {
			return err
		}
		_, err := w.removeData(ctx, row, secret)
		return err
	}

	// The database comes first, because the folder goes as a whole.
	isKept, err := w.removeData(ctx, row, secret)
	switch {
	case err != nil:
		return err
	case isKept:
		return w.keepFolder(ctx, row)
	}
	return w.removeBucket(ctx, in, secret)
}

func (w *worker) keepFolder(ctx context.Context, row *wire.PersistentInstance) error {
	if row.External != nil {
		if err := w.driver.RemoveStorage(ctx, w.cfg.ID); err != nil { // its driver deletes nothing
			return err
		}
	}
	if err := w.stop(ctx); err != nil {
		return err
	}

	w.cfg.Buckets.Folders().KeepFolder(row)
	return nil
}
