package process

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"syscall"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/atomicfile"
	"github.com/framedb/framedb/internal/persistent/galera"
)

// A bucket with one copy has its database in its folder, and a member has it below StorageDir. This file
// moves a database between the two.

// singlePlaceOf returns where an instance with one copy has its database. bucket is its identity, or empty.
func (h memberHost) singlePlaceOf(id wire.FrameDBID, bucket string) place {
	if at := (folderStorage{h.d, bucket}).placeOf(id); bucket != "" && isThere(at.dir) {
		return at
	}
	return h.d.placeOf(id)
}

func isThere(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// moveData moves a stopped server's data directory, also to another file system. It may be repeated.
func moveData(fromDir, toDir string) error {
	from, to := filepath.Join(fromDir, dataName), filepath.Join(toDir, dataName)
	if !isThere(to) {
		err := os.Rename(from, to)
		if errors.Is(err, syscall.EXDEV) {
			err = copyData(from, toDir)
		}
		if err := errors.Join(err, syncAll(toDir)); err != nil {
			return err
		}
	}

	// A part of the original must never be taken for a database.
	if !isThere(from) {
		return nil
	}
	if err := discard(from, filepath.Join(fromDir, freshDataName)); err != nil {
		return err
	}
	return atomicfile.SyncDir(fromDir)
}

func copyData(from, toDir string) error {
	fresh := filepath.Join(toDir, freshDataName)
	if err := emptyDir(fresh); err != nil {
		return err
	}

	if err := errors.Join(os.CopyFS(fresh, os.DirFS(from)), syncAll(fresh)); err != nil {
		os.RemoveAll(fresh)
		return err
	}
	return os.Rename(fresh, filepath.Join(toDir, dataName))
}

// memberOf returns the member of a bucket that has a database. Of several, it returns the latest.
func (h memberHost) memberOf(id wire.FrameDBID, bucket string) (latest galera.Folder, found bool) {
	var latestInfo os.FileInfo
	folders, _ := h.Folders() // one that cannot be listed cannot be opened either

	for _, f := range folders {
		dir := h.placeOf(f).dir
		notes, _ := galera.Dir(dir).Notes()
		info, err := os.Stat(filepath.Join(dir, dataName))
		if f.ID == id && notes.Bucket == bucket && err == nil && (!found || info.ModTime().After(latestInfo.ModTime())) {
			latest, latestInfo, found = f, info, true
		}
	}
	return latest, found
}

func (h memberHost) HasDatabaseOf(id wire.FrameDBID, bucket string) bool {
	f, found := h.memberOf(id, bucket)
	if !found {
		return false
	}

	ticket, _ := galera.Dir(h.placeOf(f).dir).Ticket()
	return ticket.Ticket != ""
}

func (h memberHost) Release(ctx context.Context, id wire.FrameDBID, bucket string, inFolder bool) error {
	to := h.d.placeOf(id)
	if inFolder {
		to = folderStorage{h.d, bucket}.placeOf(id)
	}
	f, found := h.memberOf(id, bucket)
	if !found || isThere(filepath.Join(to.dir, dataName)) {
		return nil
	}

	// Only Galera knows which of the transactions that a crash has interrupted were committed.
	if err := h.Stop(ctx, f); err != nil {
		return err
	}
	if _, err := h.Recover(ctx, f, wire.StorageSpec{}); err != nil {
		return err
	}

	return h.with(ctx, f, func(m memberStorage) error {
		label := &wire.StorageSpec{Bodies: &wire.Bodies{Identity: bucket}}
		if err := errors.Join(writeIdentity(m.data(), label), galera.Dir(m.dir).DeleteTicket(), makeDir(to.dir, 0o700)); err != nil {
			return err
		}

		// The port is the member's, so the server gets a new one.
		if err := writeJSON(filepath.Join(to.dir, storageName), storageFile{Kind: mariadbServer, Born: true}); err != nil {
			return err
		}
		return moveData(m.dir, to.dir)
	})
}
