package diskspace

import (
	"context"
	"fmt"
	"io/fs"
	"path/filepath"
	"regexp"
	"syscall"

	"github.com/framedb/framedb/internal/lib/freespace"
)

// Kind says what the files of a directory are.
type Kind int

// The kinds of FrameDB's files.
const (
	Objects Kind = iota // of buckets and databases
	Waiting             // the spool, and segments that no bucket has yet
	State               // Raft, Redis, the cache, and what a database has without any object
	kinds
)

// databaseOverhead matches the files of MariaDB that no deletion of objects makes smaller: its logs, its own
// tables, Galera's cache, and a member's former or incoming database.
var databaseOverhead = regexp.MustCompile(`/mariadbd\.log|/data\.(era-|incoming)|/data/(ib|undo|aria_log|tc\.log|galera\.|gcache\.|mysql/)`)

// usage is one count of FrameDB's files on a disk. It does not change.
type usage struct {
	// freespace.Space is the disk before the count.
	freespace.Space
	bytes [kinds]int64
}

// countUsage leaves out what it cannot read, which then counts among the other files.
func countUsage(ctx context.Context, dirs map[string]Kind, device uint64, space freespace.Space) *usage {
	u := &usage{Space: space}

	for dir, kind := range dirs {
		root := dir + string(filepath.Separator) // it may be a symbolic link

		filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
			if err != nil || ctx.Err() != nil {
				return ctx.Err()
			}
			info, err := entry.Info()
			if err != nil {
				return nil
			}

			stat := info.Sys().(*syscall.Stat_t)
			_, hasOwnKind := dirs[path]
			if entry.IsDir() && (uint64(stat.Dev) != device || hasOwnKind) {
				return fs.SkipDir
			}

			const blockSize = 512
			if kind == Objects && databaseOverhead.MatchString(path[len(root)-1:]) {
				u.bytes[State] += stat.Blocks * blockSize
			} else {
				u.bytes[kind] += stat.Blocks * blockSize
			}
			return nil
		})
	}
	return u
}

func (u *usage) own() int64 { return u.bytes[Objects] + u.bytes[Waiting] + u.bytes[State] }

// others includes the blocks that the file system reserves, as the kubelet's measure does.
func (u *usage) others() int64 { return max(u.Size-u.Free-u.own(), 0) }

// describes reports whether a disk is still about as it was counted. u may be nil.
func (u *usage) describes(now freespace.Space) bool {
	return u != nil && u.Size == now.Size && max(u.Free-now.Free, now.Free-u.Free) <= u.Size/outdatedParts
}

// explain names what has filled the disk. It advises to delete objects only if those take a hundredth of it.
func (u *usage) explain() string {
	remedy := "delete objects, or enlarge the disk"

	switch hasObjects := u.bytes[Objects] >= u.Size/100; {
	case u.others() > u.own():
		if !hasObjects {
			remedy = "or enlarge the disk"
		}
		return fmt.Sprintf("other files take %s of its %s, and FrameDB only %s: remove some of those, such as unused container images or logs, %s",
			size(u.others()), size(u.Size), size(u.own()), remedy)
	case u.bytes[Waiting] > max(u.bytes[Objects], u.bytes[State]):
		remedy = "repair their targets, which framedb status names, or enlarge the disk"
	case !hasObjects:
		remedy = "enlarge the disk"
	}

	return fmt.Sprintf("FrameDB takes %s of its %s, with %s of objects and %s of frames and video that wait: %s",
		size(u.own()), size(u.Size), size(u.bytes[Objects]), size(u.bytes[Waiting]), remedy)
}

// size rounds, because a count is not exact.
func size(bytes int64) string {
	if bytes >= 1000<<20 {
		return fmt.Sprintf("%.1f GiB", float64(bytes)/(1<<30))
	}
	return fmt.Sprintf("%d MiB", (bytes+1<<19)>>20)
}
