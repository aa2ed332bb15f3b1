package process

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"strings"

	"github.com/framedb/framedb/internal/persistent/startfault"
)

// deniedError says in MariaDB's words that it was not allowed to use a file.
type deniedError string

func (e deniedError) Error() string { return string(e) }

// explainDenial replaces the failure of a MariaDB that may not use its files by an error with the cure.
func (a *storageApply) explainDenial(ctx context.Context, failure error) error {
	db, isMariaDB := a.db.(mariadb)
	if failure == nil || !isMariaDB || ctx.Err() != nil {
		return failure
	}

	if denied, isDenied := errors.AsType[deniedError](failure); isDenied {
		return a.denied(string(denied), a.s.dir)
	}
	if denial := db.probe(ctx, a.s.dir); denial != "" {
		return a.denied(denial, a.s.dir)
	}
	return failure
}

// probe returns MariaDB's error if it may not read a new file in dir, and "" otherwise. A confined
// server may not write to its log either, so its failure would have no known cause.
func (m mariadb) probe(ctx context.Context, dir string) (denial string) {
	file, err := os.CreateTemp(dir, "probe-")
	if err != nil {
		return ""
	}
	file.Close()
	defer os.Remove(file.Name())

	output, _ := m.run(exec.CommandContext(ctx, m.path, "--defaults-file="+file.Name(), "--print-defaults"))

	// The file's name is random, and a reason that changes is stored anew.
	return strings.ReplaceAll(startfault.DenialIn(output), file.Name(), dir+"/probe")
}

// denied returns the error for a denial of the server whose files are in dir.
func (d *Driver) denied(denial, dir string) error {
	root := d.cfg.StorageDir
	if d.cfg.FoldersDir != "" && strings.HasPrefix(dir, d.cfg.FoldersDir+"/") {
		root = d.cfg.FoldersDir
	}
	return startfault.Denied(denial, dir, root, d.cfg.SocketDir)
}
