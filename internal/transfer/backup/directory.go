package backup

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"iter"
	"os"
	"path"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/shell"
)

// The files of a target that is a directory. Nothing outside OwnFolder is read, written or deleted.
//
//	framedb-backups/.marker           written by InitDirectory, and never by an agent
//	framedb-backups/.incoming/<run>   a file that is being written
//	framedb-backups/<key>             an object
const (
	OwnFolder      = "framedb-backups"
	markerFile     = ".marker"
	incomingFolder = ".incoming"
)

// directory is a medium on a disk of the agent's machine. Each call opens the folder anew and checks
// its marker. So it follows mounts, and never writes to the disk below one.
type directory struct{ path string }

var _ medium = directory{}

func (directory) Close() {}

// InstancesInDirectory returns the instances that may have backups in a directory, or none if it cannot be read.
func InstancesInDirectory(dir string) (ids []wire.FrameDBID) {
	entries, _ := os.ReadDir(filepath.Join(dir, OwnFolder))
	for _, entry := range entries {
		if id := wire.FrameDBID(entry.Name()); id.Validate() == nil {
			ids = append(ids, id)
		}
	}
	return ids
}

// with calls f with the open folder, which no key and no symbolic link can leave.
func (d directory) with(ctx context.Context, f func(*os.Root) error) error {
	if err := ctx.Err(); err != nil {
		return err
	}

	root, err := os.OpenRoot(filepath.Join(d.path, OwnFolder))
	if err == nil {
		defer root.Close()
		_, err = root.Stat(markerFile)
	}
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return d.errorf(wire.CodeUnavailable, "%s is not mounted, or is not a backup target yet: it lacks the file %s. "+
			"Mount its disk. Only if that is mounted and new, prepare it on the agent's machine: %s",
			path.Join(OwnFolder, markerFile), shell.Join("framedb", "backup", "init", d.path))
	}

	if err == nil {
		err = f(root)
	}
	return d.explain(err)
}

// errorf formats an error whose first argument is the directory's path.
func (d directory) errorf(code wire.Code, format string, args ...any) error {
	return wire.InField("directory", wire.Errorf(code, format, append([]any{d.path}, args...)...))
}

func (d directory) explain(err error) error {
	_, hasCode := errors.AsType[*wire.Error](err)

	switch {
	case err == nil, hasCode, errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return err
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return d.errorf(wire.CodeDiskFull, "the disk of %s is full. Free some space there, and repeat the backup, which resumes. "+
			"The space of a deleted backup is free after an hour")
	case errors.Is(err, fs.ErrPermission), errors.Is(err, syscall.EROFS):
		return d.errorf(wire.CodeForbidden, "%s refuses the agent: %v. Its folder %s must be writable for the agent's user", err, OwnFolder)
	}
	return d.errorf(wire.CodeUnavailable, "%s has failed: %v", err)
}

func (d directory) get(ctx context.Context, key string, buf []byte, limit int64) (data []byte, modified time.Time, err error) {
	err = d.with(ctx, func(root *os.Root) error {
		file, err := root.OpenFile(key, os.O_RDONLY|syscall.O_NONBLOCK, 0) // a pipe must not block
		if errors.Is(err, fs.ErrNotExist) {
			return wire.Errorf(wire.CodeNotFound, "%s has no file %s", d.path, key)
		} else if err != nil {
			return err
		}
		defer file.Close()

		info, err := file.Stat()
		if err != nil {
			return err
		}
		if !info.Mode().IsRegular() || info.Size() > limit {
			return wire.Errorf(wire.CodeCorrupt, "%s is not a file of at most %d bytes", key, limit)
		}

		if int64(cap(buf)) < info.Size() {
			buf = make([]byte, info.Size())
		}
		data, modified = buf[:info.Size()], info.ModTime()
		_, err = io.ReadFull(file, data)
		return err
	})
	if err != nil {
		return nil, time.Time{}, err
	}
	return data, modified, nil
}

func (d directory) getStored(ctx context.Context, key string, buf []byte, limit int64) ([]byte, time.Time, error) {
	return d.get(ctx, key, buf, limit)
}

func (directory) awaitStored(context.Context, string) {}

// list leaves out the files that FrameDB cannot have written, so that no sweep deletes them.
func (d directory) list(ctx context.Context, prefix string) iter.Seq2[stored, error] {
	return func(yield func(stored, error) bool) {
		visit := func(key string, entry fs.DirEntry, err error) error {
			rest, hasPrefix := strings.CutPrefix(key, prefix)

			var info fs.FileInfo
			if err == nil && hasPrefix && entry.Type().IsRegular() && isOwnKey(key) {
				info, err = entry.Info()
			}

			switch {
			case errors.Is(err, fs.ErrNotExist):
				return nil
			case info != nil && !yield(stored{key: rest, size: info.Size(), modified: info.ModTime()}, nil):
				return fs.SkipAll
			case err == nil && entry.IsDir() && !hasPrefix && key != path.Dir(prefix):
				return fs.SkipDir
			}
			return errors.Join(err, ctx.Err())
		}

		err := d.with(ctx, func(root *os.Root) error { return fs.WalkDir(root.FS(), path.Dir(prefix), visit) })
		if err != nil {
			yield(stored{}, err)
		}
	}
}

func isOwnKey(key string) bool {
	folder, name := path.Split(key)
	switch _, below, _ := strings.Cut(folder, "/"); below {
	case "backups/":
		return Name(name).Validate() == nil
	case "marks/", "runs/":
		return isRunName(name)
	}
	return isPieceKey(key)
}

func isRunName(name string) bool { return new(runID).UnmarshalText([]byte(name)) == nil }
