package process

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/retry"
	"github.com/framedb/framedb/internal/storage/sqlstore"
	"github.com/framedb/framedb/internal/storage/startfault"
)

// OpenFormer implements buckets.FormerOpener. It starts a server of its own, because one that has written
// to a damaged page refuses the whole table.
func (f folderStorage) OpenFormer(ctx context.Context, dir string) (sqlstore.Former, error) {
	db, err := f.d.cfg.mariadb()
	if err != nil {
		return sqlstore.Former{}, err
	}
	if _, err := os.Stat(filepath.Join(dir, dataName, wire.DefaultDatabase)); err != nil {
		return sqlstore.Former{}, fmt.Errorf("it has no tables of MariaDB: %w", err)
	}

	former, failure := startFormer(ctx, db.program(), dir)
	if failure == nil || ctx.Err() != nil {
		return former, failure
	}

	// This level skips the redo log, and changes no file of InnoDB.
	if former, err = startFormer(ctx, db.program(), dir, "--innodb-force-recovery=6"); err != nil {
		return former, failure
	}
	former.Doubt = fmt.Sprintf("the former database was read without its last changes, because %v", failure)
	return former, nil
}

// startFormer returns when the server answers. It listens only on a socket in a private directory.
func startFormer(ctx context.Context, program, dir string, more ...string) (sqlstore.Former, error) {
	scratch, err := os.MkdirTemp("", "framedb-")
	if err != nil {
		return sqlstore.Former{}, err
	}
	socket := filepath.Join(scratch, "sock")

	args := []string{
		"--no-defaults", "--datadir=" + filepath.Join(dir, dataName), "--socket=" + socket, "--skip-networking", "--skip-grant-tables",
		"--tmpdir=" + scratch, "--aria-log-dir-path=" + scratch, "--pid-file=" + filepath.Join(scratch, "pid"),
		"--innodb-buffer-pool-size=64M", "--innodb-log-file-size=96M", "--innodb-buffer-pool-load-at-startup=OFF", "--max-allowed-packet=64M",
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
	return sqlstore.Former{}, fmt.Errorf("MariaDB does not start on it: %q", startfault.FirstError(string(output)))
}

// headWriter keeps only the start of a log. MariaDB writes a damaged page in full at each read.
type headWriter []byte

func (w *headWriter) Write(p []byte) (int, error) {
	*w = append(*w, p[:min(len(p), startLogBytes-len(*w))]...)
	return len(p), nil
}
