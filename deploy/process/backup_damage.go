package process

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/appendonly"
	"github.com/framedb/framedb/internal/lib/shell"
)

// damagePause is how long a Redis is not started again on files that it could not load.
const damagePause = 5 * time.Minute

// filesIn describes the files in a member's directory.
func filesIn(dir string) appendonly.Files {
	return appendonly.Files{Dir: dir, Command: shell.Join, Aside: unusedName}
}

func unusedName(path string) string {
	for n := 1; ; n++ {
		target := fmt.Sprintf("%s.damaged-%d", path, n)
		if _, err := os.Lstat(target); err != nil {
			return target
		}
	}
}

// loggedDamage returns the cause and the remedy if the log of a Redis ends with a failure to load its files, or else "".
func (s server) loggedDamage() string {
	files := filesIn(s.dir)
	files.Log, files.HasBackup = s.log(), s.hasBackup()

	output, _ := tail(s.log(), appendonly.LogBytes) // the caller names a log that cannot be read
	return files.LoggedDamage(output)
}

// hasBackup reports whether the configuration of the server's last start has backup.
func (s server) hasBackup() bool {
	conf, _ := os.ReadFile(s.conf()) // a lost file is written again
	return !strings.Contains(string(conf), "\nappendonly no\n")
}

// awaitsRepair returns an error if a Redis has recently failed to load files that have not changed since.
// Redis answers while it loads large files, so each start would succeed, and hide the cause.
func (s server) awaitsRepair(now time.Time) error {
	log, err := os.Stat(s.log())
	if err != nil || s.kind != redisServer || now.Sub(log.ModTime()) > damagePause {
		return nil
	}

	damage := s.loggedDamage()
	if damage == "" || s.filesChangedSince(log.ModTime()) {
		return nil
	}
	return wire.Errorf(wire.CodeUnavailable, "%s", damage)
}

// filesChangedSince also reports files that are gone. It compares the time of the inode, which no copy preserves.
func (s server) filesChangedSince(t time.Time) bool {
	paths := []string{filepath.Join(s.dir, snapshotName)}
	if s.hasBackup() {
		paths = []string{filepath.Join(s.dir, backupName)}
		entries, _ := os.ReadDir(paths[0]) // a missing folder is a change
		for _, entry := range entries {
			paths = append(paths, filepath.Join(paths[0], entry.Name()))
		}
	}

	return slices.ContainsFunc(paths, func(path string) bool {
		var stat unix.Stat_t
		return unix.Stat(path, &stat) != nil || !time.Unix(stat.Ctim.Unix()).Before(t)
	})
}
