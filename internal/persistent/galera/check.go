package galera

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/framedb/framedb/internal/lib/atomicfile"
)

// Damage returns what a check or a full copy has found wrong with the database, or "".
func (d Dir) Damage() string {
	what, _ := os.ReadFile(d.join(dataName, damageName)) // what cannot be read proves nothing
	return string(what)
}

// noteDamage remembers err if it is a DamageError, and returns it. The note lies among the database's files, so that it ends with them.
func (d Dir) noteDamage(err error) error {
	if damage, found := errors.AsType[DamageError](err); found {
		return errors.Join(err, atomicfile.Write(d.join(dataName, damageName), []byte(damage.What), 0o600))
	}
	return err
}

// Check reads all pages of the database from the disk, and sets or clears Damage. Its server may run.
//
// Errors: DamageError.
func (d Dir) Check(ctx context.Context) error {
	files, err := d.listFiles()
	if err != nil {
		return err
	}

	for _, f := range files {
		if err := d.checkFile(ctx, f, 0, f.size); err != nil {
			return err
		}
	}
	return os.RemoveAll(d.join(dataName, damageName))
}

// bookmark is where the slow check goes on.
type bookmark struct {
	File   string `json:"file"`
	Offset int64  `json:"offset"`
}

// CheckShare is like Check, but reads only the next share of the pages, and never clears Damage. share is between 0 and 1.
func (d Dir) CheckShare(ctx context.Context, share float64) error {
	files, err := d.listFiles()
	if err != nil {
		return err
	}

	var total int64
	for _, f := range files {
		total += f.size
	}
	credit := (int64(share*float64(total))/pageSize + 1) * pageSize

	var at bookmark
	_ = readJSON(d.join(bookmarkName), &at) // without one, it begins again

	for _, f := range files {
		if f.name < at.File {
			continue
		}
		if f.name > at.File {
			at = bookmark{File: f.name}
		}

		end := max(at.Offset, min(at.Offset+credit, f.size))
		if err := d.checkFile(ctx, f, at.Offset, end); err != nil {
			return err
		}
		if end < f.size {
			return writeJSON(d.join(bookmarkName), bookmark{f.name, end})
		}
		credit = (credit - (end - at.Offset)) / pageSize * pageSize
	}
	return writeJSON(d.join(bookmarkName), bookmark{})
}

type listedFile struct {
	name string
	size int64
}

// ariaLog matches the files without which MariaDB does not start. None of them is ever empty.
var ariaLog = regexp.MustCompile(`^aria_log(_control|\.\d+)$`)

// HasEmptyAriaLog reports whether a file of the log is empty. The server must be stopped.
func (d Dir) HasEmptyAriaLog() bool {
	files, _ := d.listFiles() // the recovery meets the same failure
	return slices.ContainsFunc(files, func(f listedFile) bool { return ariaLog.MatchString(f.name) && f.size == 0 })
}

// DeleteAriaLog makes the next start begin a new log. The empty files go last, so that an interrupted call is repeated.
func (d Dir) DeleteAriaLog() error {
	files, err := d.listFiles()
	if err != nil {
		return err
	}

	slices.SortFunc(files, func(a, b listedFile) int { return cmp.Compare(b.size, a.size) })
	for _, f := range files {
		if !ariaLog.MatchString(f.name) {
			continue
		}
		if err := os.Remove(d.join(dataName, f.name)); err != nil {
			return err
		}
	}
	return atomicfile.SyncDir(d.join(dataName))
}

// listFiles returns the files that a check can judge, sorted by name. MariaDB's system tables in
// Aria and InnoDB's redo log are not among them.
func (d Dir) listFiles() (files []listedFile, err error) {
	err = fs.WalkDir(os.DirFS(d.join(dataName)), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || (!pageFileName.MatchString(name) && !ariaLog.MatchString(name)) {
			return err
		}

		info, err := entry.Info()
		if err == nil {
			files = append(files, listedFile{name, info.Size()})
		}
		return ignoreDropped(err)
	})

	slices.SortFunc(files, func(a, b listedFile) int { return strings.Compare(a.name, b.name) })
	return files, err
}

func (d Dir) checkFile(ctx context.Context, listed listedFile, from, to int64) error {
	f := newPageFile(d.join(dataName), listed.name)
	before, err := os.Stat(f.path())
	if err != nil {
		return ignoreDropped(err)
	}

	if ariaLog.MatchString(f.name) {
		err = f.checkAriaLog(ctx)
	} else {
		err = f.check(ctx, from, to)
	}

	// A full copy may have replaced the database meanwhile.
	if after, missing := os.Stat(f.path()); missing != nil || !os.SameFile(before, after) {
		return ignoreDropped(missing)
	}
	return d.noteDamage(ignoreDropped(err))
}

func (f pageFile) check(ctx context.Context, from, to int64) error {
	r, err := f.openAt(from)
	if err != nil {
		return err
	}
	defer r.Close()

	return f.copy(ctx, io.Discard, r, from, to)
}

// checkAriaLog looks several times, because the server may have just created the file.
func (f pageFile) checkAriaLog(ctx context.Context) error {
	for range rereads {
		if info, err := os.Stat(f.path()); err != nil || info.Size() > 0 {
			return err
		}
		if !f.pause(ctx) {
			return ctx.Err()
		}
	}
	return DamageError{f.name + " is empty"}
}

// ignoreDropped ignores the errors that mean that the server has dropped or truncated a table.
func ignoreDropped(err error) error {
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, io.ErrUnexpectedEOF) {
		return nil
	}
	return err
}

// logTail is how much of a server's new output is searched. MariaDB writes tens of KiB for each damaged page.
const logTail = 1 << 20

var complaint = regexp.MustCompile(`\[ERROR\] .*(?i:corrupt|failed to read page|inconsisten)`)

// HasComplained reports whether the server has logged a damaged page or a lost vote after an offset of its log.
// It returns the offset for the next call. A complaint proves nothing, and is only a reason for a check.
func (d Dir) HasComplained(offset int64) (found bool, next int64) {
	log, err := os.Open(d.join(logName))
	if err != nil {
		return false, offset
	}
	defer log.Close()

	info, err := log.Stat()
	if err != nil || info.Size() == offset {
		return false, offset
	}
	if info.Size() < offset { // it was rotated
		offset = 0
	}

	offset = max(offset, info.Size()-logTail)
	text := make([]byte, info.Size()-offset)
	n, _ := log.ReadAt(text, offset)
	return complaint.Match(text[:n]), offset + int64(n)
}
