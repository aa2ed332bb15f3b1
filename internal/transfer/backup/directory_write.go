package backup

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"syscall"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/atomicfile"
	"github.com/framedb/framedb/internal/lib/freespace"
)

const (
	// Pieces leave this much of the disk free, or a twentieth of a small one. A sweep must write
	// marks before it can free anything.
	maxReserve   = 64 << 20
	reserveShare = 20

	markerText = "This folder holds backups of FrameDB. Without this file, FrameDB takes its disk for unmounted.\n"
)

// InitDirectory makes an existing directory a backup target, unless it is one. The new folder gets the
// directory's owner, so root can prepare it for the agent's user.
//
// Errors: ErrInvalidArgument, ErrForbidden, ErrDiskFull and ErrUnavailable, with Field "directory".
func InitDirectory(dir string) error {
	d := directory{dir}
	info, err := os.Stat(dir)
	if errors.Is(err, fs.ErrNotExist) || (err == nil && !info.IsDir()) {
		return d.errorf(wire.CodeInvalidArgument, "%s is not a directory: mount its disk, or create it")
	} else if err != nil {
		return d.explain(err)
	}

	folder := filepath.Join(dir, OwnFolder)
	marker := filepath.Join(folder, markerFile)
	if _, err := os.Stat(marker); err == nil {
		return nil
	}

	if err := os.Mkdir(folder, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return d.explain(err)
	}
	if err := atomicfile.Write(marker, []byte(markerText), 0o644); err != nil {
		return d.explain(err)
	}

	// Some file systems have no owners. If it matters, the first backup says so.
	if owner, isKnown := info.Sys().(*syscall.Stat_t); isKnown && os.Geteuid() == 0 {
		_ = os.Lchown(folder, int(owner.Uid), int(owner.Gid))
	}
	return d.explain(atomicfile.TrySyncDir(dir))
}

// Probe returns the error of a directory that is not mounted. It does nothing for S3.
func (r *Repository) Probe(ctx context.Context) error {
	if d, isDirectory := r.medium.(directory); isDirectory {
		return d.with(ctx, func(*os.Root) error { return nil })
	}
	return nil
}

// put gives a file its name only when all its bytes are synced. The names of pieces are synced before
// a head, which is the only key with ifAbsent. That includes the pieces of a run that was killed.
func (d directory) put(ctx context.Context, key string, data []byte, ifAbsent bool) (entityTag, error) {
	return entityTag{}, d.with(ctx, func(root *os.Root) error {
		if isPieceKey(key) {
			if err := checkRoom(root, len(data)); err != nil {
				return err
			}
		}
		if err := errors.Join(root.MkdirAll(incomingFolder, 0o700), root.MkdirAll(path.Dir(key), 0o700)); err != nil {
			return err
		}

		incoming := path.Join(incomingFolder, newRun().String())
		defer root.Remove(incoming)
		if err := writeSynced(root, incoming, data); err != nil {
			return err
		}

		// Simultaneous pieces have all counted on the same free space.
		if isPieceKey(key) {
			if err := checkRoom(root, 0); err != nil {
				return err
			}
		}

		if ifAbsent {
			return commitHead(root, incoming, key)
		}
		if err := root.Rename(incoming, key); err != nil || isPieceKey(key) {
			return err
		}
		if path.Base(key) == clockName {
			removeAbandoned(root, key)
		}
		return syncFolders(root, path.Dir(key), path.Dir(path.Dir(key)))
	})
}

func checkRoom(root *os.Root, size int) error {
	disk, _ := freespace.Of(root.Name()) // after an error, the write will tell
	if disk.Free < int64(size)+min(maxReserve, disk.Size/reserveShare) {
		return syscall.ENOSPC
	}
	return nil
}

func writeSynced(root *os.Root, name string, data []byte) error {
	file, err := root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}

	if _, err = file.Write(data); err == nil {
		err = file.Sync()
	}
	return errors.Join(err, file.Close())
}

// commitHead syncs the folders of the instance's pieces, and then gives a head its name.
//
// Errors: ErrPrecondition if the name is taken.
func commitHead(root *os.Root, incoming, key string) error {
	instance := path.Dir(path.Dir(key))
	data := path.Join(instance, "data")

	folders := []string{".", instance}
	if entries, err := fs.ReadDir(root.FS(), data); err == nil {
		folders = append(folders, data)
		for _, entry := range entries {
			if entry.IsDir() {
				folders = append(folders, path.Join(data, entry.Name()))
			}
		}
	} else if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := syncFolders(root, folders...); err != nil {
		return err
	}

	// exFAT and some shares have no hard links. There, the later of two simultaneous heads wins.
	if root.Link(incoming, key) != nil {
		if _, err := root.Lstat(key); err == nil {
			return wire.Errorf(wire.CodePrecondition, "%s exists", key)
		}
		if err := root.Rename(incoming, key); err != nil {
			return err
		}
	}
	return syncFolders(root, path.Dir(key))
}

func syncFolders(root *os.Root, names ...string) error {
	for _, name := range names {
		if err := atomicfile.TrySyncDir(filepath.Join(root.Name(), name)); err != nil {
			return err
		}
	}
	return nil
}

// removeAbandoned deletes what killed agents have left half written. Each sweep writes the clock, whose
// time is that of the disk's server. A file that stays is tried again by the next sweep.
func removeAbandoned(root *os.Root, clock string) {
	now, err := root.Stat(clock)
	if err != nil {
		return
	}

	entries, _ := fs.ReadDir(root.FS(), incomingFolder)
	for _, entry := range entries {
		info, err := entry.Info()
		if err == nil && info.Mode().IsRegular() && isRunName(entry.Name()) && now.ModTime().Sub(info.ModTime()) > Grace {
			_ = root.Remove(path.Join(incomingFolder, entry.Name()))
		}
	}
}

// Delete syncs the removal of a head. One that returned after a power cut could lack its pieces.
func (d directory) Delete(ctx context.Context, key string) error {
	return d.with(ctx, func(root *os.Root) error {
		err := root.Remove(key)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil || isPieceKey(key) {
			return err
		}
		return syncFolders(root, path.Dir(key))
	})
}
