package launcher

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"github.com/framedb/framedb/internal/lib/netfs"
	"github.com/framedb/framedb/internal/lib/personal"
)

// mayLieOn lets an agent stay on a file system on which an earlier version has started it.
func mayLieOn(home personal.Home, kind netfs.Kind) bool {
	_, err := os.Stat(home.TokensFile())
	return kind == netfs.Local || (kind == netfs.Parallel && err == nil)
}

// HomeWarning returns what to tell the user of a personal agent with its data in dir, or "".
func HomeWarning(dir string) string { return warningFor(netfs.KindOf(dir)) }

func warningFor(kind netfs.Kind) string {
	if kind != netfs.Parallel {
		return ""
	}
	return "the personal agent's data is on a network file system, where a database is not safe: " +
		"stop the agent, move its directory to a local disk, and set XDG_DATA_HOME"
}

// prepare makes the agent's directories, which only their user may enter.
func prepare(home personal.Home) error {
	if !mayLieOn(home, netfs.KindOf(nearestExisting(string(home)))) {
		return fmt.Errorf("%s is on a network or FUSE file system, where a database is not safe: %s", home, personal.RemedyForHome)
	}
	if err := os.MkdirAll(string(home), 0o700); err != nil {
		return explainWrite(err)
	}

	// The user may have moved the data to another disk, and left a symbolic link.
	data, err := filepath.EvalSymlinks(string(home))
	if err != nil {
		return err
	}
	if err := makePrivate(data); err != nil {
		return err
	}

	if err := os.Mkdir(home.SocketDir(), 0o700); err != nil && !errors.Is(err, os.ErrExist) {
		return explainWrite(err)
	}
	return makePrivate(home.SocketDir())
}

// nearestExisting returns an absolute path, or else its nearest parent that exists.
func nearestExisting(path string) string {
	if _, err := os.Stat(path); err == nil || path == "/" {
		return path
	}
	return nearestExisting(filepath.Dir(path))
}

func makePrivate(dir string) error {
	if err := personal.CheckOwn(dir); err != nil {
		return err
	}
	return explainWrite(os.Chmod(dir, 0o700))
}

// explainWrite adds the remedy to an error of the agent's directories. It returns nil for nil.
func explainWrite(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return fmt.Errorf("%w: free some space, or %s", err, personal.RemedyForHome)
	}
	return fmt.Errorf("%w: %s", err, personal.RemedyForHome)
}
