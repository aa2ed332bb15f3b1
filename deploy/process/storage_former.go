package process

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/sockets"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/persistent/startfault"
)

// OpenFormer implements buckets.FormerOpener. It starts a server of its own, because one that has written
// to a damaged page refuses the whole table.
func (f folderStorage) OpenFormer(ctx context.Context, dir string) (sqlstore.Former, error) {
	if _, err := os.Stat(filepath.Join(dir, dataName, wire.DefaultDatabase)); err != nil {
		return sqlstore.Former{}, fmt.Errorf("it has no tables of MariaDB: %w", err)
	}
	db, err := f.d.cfg.mariadb()
	if err != nil {
		return sqlstore.Former{}, untried(err)
	}

	former, failure := f.d.startFormer(ctx, db.program(), dir)
	if failure == nil || ctx.Err() != nil || errors.Is(failure, sqlstore.ErrFormerUntried) {
		return former, failure
	}

	// This level skips the redo log, and changes no file of InnoDB.
	former, err = f.d.startFormer(ctx, db.program(), dir, "--innodb-force-recovery=6")
	if errors.Is(err, sqlstore.ErrFormerUntried) {
		return former, err
	} else if err != nil {
		return former, failure
	}

	former.Doubt = fmt.Sprintf("the former database was read without its last changes, because %v", failure)
	return former, nil
}

func untried(cause error) error { return fmt.Errorf("%w: %w", sqlstore.ErrFormerUntried, cause) }

// formerScratch makes a private directory. It prefers the sockets' directory, because a pod cannot write to /tmp.
func (d *Driver) formerScratch() (string, error) {
	const pattern, longestPath = "_former-", "/_former-4294967295/sock"

	if len(d.cfg.SocketDir)+len(longestPath) > sockets.MaxPath {
		return os.MkdirTemp("", pattern)
	}
	return os.MkdirTemp(d.cfg.SocketDir, pattern)
}

// startFormer returns when the server answers. It listens only on a socket in a private directory.
func (d *Driver) startFormer(ctx context.Context, program, dir string, more ...string) (sqlstore.Former, error) {
	if err := os.MkdirAll(filepath.Join(dir, tmpName), 0o700); err != nil {
		return sqlstore.Former{}, untried(err)
	}
	if err := dropUnfinishedTCLog(filepath.Join(dir, dataName)); err != nil {
		return sqlstore.Former{}, untried(err)
	}
	scratch, err := d.formerScratch()
	if err != nil {
		return sqlstore.Former{}, untried(err)
	}
	socket := filepath.Join(scratch, "sock")

	args := []string{
		"--no-defaults", "--datadir=" + filepath.Join(dir, dataName), "--socket=" + socket, "--skip-networking", "--skip-grant-tables",
		"--tmpdir=" + mariadbTmp, "--aria-log-dir-path=" + scratch, "--pid-file=" + filepath.Join(scratch, "pid"),
		"--innodb-buffer-pool-size=64M", "--innodb-log-file-size=96M", "--innodb-buffer-pool-load-at-startup=OFF", "--max-allowed-packet=64M",
		"--" + noNativeIO,
	}
	if os.Geteuid() == 0 {
		args = append(args, "--user=root")
	}

	running, stop := context.WithCancel(ctx)
	cmd := exec.CommandContext(running, program, append(args, more...)...)
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = restartGrace

	var output headWriter
	cmd.Stderr = &output

	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = runHelper(cmd) // the log says more
		stop()
	}()

	former := sqlstore.Former{
		Server: sqlstore.Server{Socket: socket, User: wire.DefaultStorageUser, Database: wire.DefaultDatabase},
		Close: func() {
			stop()
			<-ended
			os.RemoveAll(scratch)
		},
	}

	for retry.Sleep(running, pollInterval) {
		if _, err := former.Server.Ask(running); err == nil {
			return former, nil
		}
	}

	former.Close()
	if denial := startfault.DenialIn(string(output)); denial != "" {
		return sqlstore.Former{}, untried(d.denied(denial, dir))
	}
	return sqlstore.Former{}, explainFormer(string(output))
}

// explainFormer returns the error for the log of a server that has not started.
func explainFormer(log string) error {
	if diskIsFull(log) {
		return untried(wire.Errorf(wire.CodeDiskFull, "MariaDB has found a disk full (%s): free some space", startfault.FirstError(log)))
	}
	return fmt.Errorf("MariaDB does not start on it: %q", startfault.FirstError(log))
}

// headWriter keeps only the start of a log. MariaDB writes a damaged page in full at each read.
type headWriter []byte

func (w *headWriter) Write(p []byte) (int, error) {
	*w = append(*w, p[:min(len(p), startLogBytes-len(*w))]...)
	return len(p), nil
}
