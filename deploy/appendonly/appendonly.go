// Package appendonly reads the append-only files of a stopped Redis, and repairs them after a power cut.
//
// A file system may store a file's new length before its data, so the file ends in zeros. Redis
// drops a last command that is cut short, but takes zeros for damage and does not start.
// For other damage, [Files] gives both drivers the cause and the remedy.
package appendonly

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/internal/lib/freespace"
)

const (
	folder   = "appendonlydir"
	manifest = "appendonly.aof.manifest"

	// CopyPrefix begins the name of a copy of torn files, in the directory of their Redis. Only an
	// operator deletes it.
	CopyPrefix = folder + ".torn-"

	// emptyBase exceeds the size of a base file without keys.
	emptyBase = 128
	// maxBehind is how much older than torn files the files that replace them may be.
	maxBehind = time.Minute
)

// State describes the files of one Redis. Files that are missing, unreadable or empty are neither
// Torn nor Intact.
type State struct {
	// Torn files end in zeros.
	Torn bool
	// Intact files hold data and do not end in zeros. Only Redis finds damage in their middle.
	Intact  bool
	Changed time.Time
}

// Inspect returns the state of the files in the directory of a Redis. It reads one byte of their data.
func Inspect(dir string) (s State) {
	var size int64
	paths := listed(dir)
	for _, path := range paths {
		info, err := os.Stat(path)
		if err != nil {
			return State{}
		}
		size, s.Changed = size+info.Size(), info.ModTime()
	}
	if len(paths) == 0 {
		return State{}
	}

	torn, err := endsInZero(paths[len(paths)-1])
	s.Torn, s.Intact = torn, err == nil && !torn && size > emptyBase
	return s
}

// Successor returns the member that becomes master in place of a master with torn files: the one
// with the newest intact files. A member that had been away for long would lose more than the tear.
func Successor(master State, members []State) (index int, found bool) {
	newest := master.Changed.Add(-maxBehind)
	for i, m := range members {
		if master.Torn && m.Intact && m.Changed.After(newest) {
			index, found, newest = i, true, m.Changed
		}
	}
	return index, found
}

// Repair copies torn files, and then cuts their zeros. It returns the path of the copy, or "" if
// the files are not torn.
func Repair(dir string) (kept string, err error) {
	paths := listed(dir)
	if len(paths) == 0 || !Inspect(dir).Torn {
		return "", nil
	}

	if err := checkRoom(filepath.Join(dir, folder)); err != nil {
		return "", err
	}

	kept = filepath.Join(dir, CopyPrefix+time.Now().UTC().Format("20060102T150405.000"))
	err = copySynced(filepath.Join(dir, folder), kept)
	if err == nil {
		err = cutZeros(paths[len(paths)-1])
	}
	if err != nil {
		return "", errors.Join(err, os.RemoveAll(kept)) // each retry would leave another copy
	}
	return kept, nil
}

// checkRoom refuses a copy of a directory that cannot fit. Each attempt would fill the disk, which
// Raft and the other members share.
func checkRoom(dir string) error {
	var size int64
	entries, _ := os.ReadDir(dir) // the copy reports what cannot be read
	for _, entry := range entries {
		if info, err := entry.Info(); err == nil {
			size += info.Size()
		}
	}

	if disk, _ := freespace.Of(dir); disk.Free < size {
		return fmt.Errorf("%w for a copy of the files: free %d MiB on that disk", unix.ENOSPC, size>>20+1)
	}
	return nil
}

// listed returns the files that Redis loads, or nothing unless the last is a log of commands.
func listed(dir string) []string {
	paths, lastType, _ := readManifest(dir) // Redis reports an unreadable manifest

	if lastType != "i" { // a base file ends in a checksum, which may end in zero
		return nil
	}
	return paths
}

// readManifest returns the files that Redis loads, and the type of the last. A line of the manifest
// is like "file appendonly.aof.1.incr.aof seq 1 type i".
func readManifest(dir string) (paths []string, lastType string, err error) {
	text, err := os.ReadFile(filepath.Join(dir, folder, manifest))

	for line := range strings.Lines(string(text)) {
		words := strings.Fields(line)
		if len(words) >= 6 && filepath.IsLocal(words[1]) && slices.Contains([]string{"b", "i"}, words[5]) {
			paths, lastType = append(paths, filepath.Join(dir, folder, words[1])), words[5]
		}
	}
	return paths, lastType, err
}

// endsInZero is false for a whole log, because each command ends in a line feed.
func endsInZero(path string) (bool, error) {
	f, err := os.Open(path)
	if err != nil {
		return false, err
	}
	defer f.Close()

	info, err := f.Stat()
	if err != nil || info.Size() == 0 {
		return false, err
	}

	var last [1]byte
	_, err = f.ReadAt(last[:], info.Size()-1)
	return err == nil && last[0] == 0, err
}

func cutZeros(path string) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer f.Close()

	info, err := f.Stat()
	if err != nil {
		return err
	}

	buffer := make([]byte, 64<<10)
	for end := info.Size(); ; {
		start := max(end-int64(len(buffer)), 0)
		block := buffer[:end-start]
		if _, err := f.ReadAt(block, start); err != nil {
			return err
		}

		if data := bytes.TrimRight(block, "\x00"); len(data) > 0 || start == 0 {
			return f.Truncate(start + int64(len(data)))
		}
		end = start
	}
}

func copySynced(from, to string) error {
	if err := os.CopyFS(to, os.DirFS(from)); err != nil {
		return err
	}

	return filepath.WalkDir(to, func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		return errors.Join(f.Sync(), f.Close())
	})
}
