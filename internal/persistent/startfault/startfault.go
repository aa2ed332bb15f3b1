// Package startfault says why the database of an instance does not start, and names the cures that lose nothing.
package startfault

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/internal/lib/shell"
)

var (
	// errorPrefix matches the start of an error line, such as "2026-11-30 19:33:06 0 [ERROR] ".
	errorPrefix = regexp.MustCompile(`^(?:[-0-9]+ +[:0-9]+ +(?:\d+ )?\[ERROR\] |ERROR: )`)
	startLine   = regexp.MustCompile(`\[Note\] .*(?i:starting) .*as process \d+`)
	// formerVersion finds the version in "The redo log was created with MariaDB 10.5.23".
	formerVersion = regexp.MustCompile(`created with (MariaDB \d+\.\d+)`)
)

// FirstError returns the first error of the last start in MariaDB's log, or else the last line. The later
// errors are consequences, such as that a plugin is missing.
func FirstError(log string) string {
	var first, last string
	hasEnded := false

	for line := range strings.Lines(strings.TrimSpace(log)) {
		last = strings.TrimSpace(line)
		text := errorPrefix.ReplaceAllString(last, "")

		switch {
		case startLine.MatchString(last):
			first, hasEnded = "", false
		case text == last:
		case text == "Aborting":
			hasEnded = true
		case first == "" || hasEnded:
			first, hasEnded = text, false
		}
	}

	if first == "" {
		return last
	}
	return first
}

// Cure returns the remedy for an error of MariaDB with the data directory data, or "" if none is known.
func Cure(firstError, data string) string {
	switch {
	case strings.Contains(firstError, "aria_log") && !strings.Contains(firstError, "lock"):
		return "The log of the engine Aria is damaged. It has none of your data, and MariaDB makes a new one. Run " +
			shell.Join("find", data, "-maxdepth", "1", "-name", "aria_log*", "-delete") + " and wait a minute"

	case strings.Contains(firstError, "Upgrade after a crash is not supported"):
		version := "the former version of MariaDB"
		if found := formerVersion.FindStringSubmatch(firstError); found != nil {
			version = found[1]
		}
		return "An older MariaDB was killed, and only that version can finish its work. Nothing is lost. Install " + version +
			" again, or name it in the setting mariadbd, and restart the agent. When the database is ready, end it with SIGTERM after the agent, and upgrade then"

	case strings.Contains(firstError, "Unsupported redo log format"):
		return "A newer MariaDB has written the data. Nothing is lost. Install that version, or name it in the setting mariadbd, and restart the agent"
	}
	return ""
}

// OwnerCure returns the remedy if a file below dir belongs to another user and is closed to this process.
// It returns "" otherwise.
func OwnerCure(dir string) (cure string) {
	_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
		info, err := os.Lstat(path)
		if err != nil || !isClosed(path) {
			return nil
		}

		owner, isKnown := info.Sys().(*syscall.Stat_t)
		if !isKnown || int(owner.Uid) == os.Geteuid() {
			return nil
		}

		cure = fmt.Sprintf("%s belongs to the user %d, so the agent cannot open it. Nothing is lost. As root, run %s and restart the agent",
			path, owner.Uid, shell.Join("chown", "-R", fmt.Sprintf("%d:%d", os.Geteuid(), os.Getegid()), dir))
		return fs.SkipAll
	})
	return cure
}

// firstClosed returns a file below dir that this process may not read or write, or "".
func firstClosed(dir string) (closed string) {
	_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
		if !isClosed(path) {
			return nil
		}

		closed = path
		return fs.SkipAll
	})
	return closed
}

func isClosed(path string) bool {
	return errors.Is(unix.Access(path, unix.R_OK|unix.W_OK), fs.ErrPermission)
}

// curableError is a failure with a remedy that loses nothing.
type curableError struct{ error }

func (e curableError) Unwrap() error { return e.error }

// WithCure adds a cure to an error. It returns err if either is empty.
func WithCure(err error, cure string) error {
	if err == nil || cure == "" {
		return err
	}
	return curableError{fmt.Errorf("%w. %s", err, cure)}
}

// HasCure reports whether WithCure has added a cure, so that no advice that loses something is needed.
func HasCure(err error) bool {
	_, found := errors.AsType[curableError](err)
	return found
}
