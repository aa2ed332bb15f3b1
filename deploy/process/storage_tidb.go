package process

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/tidbconf"
	"github.com/framedb/framedb/internal/lib/retry"
)

// tidb is one tidb-server with its embedded store, for development. Without PD and TiKV
// there is only one copy of the data. The store keeps locks in memory, so kill -9 can
// leave a two-phase transaction half applied. The driver therefore forces one-phase
// commits, which require a single region and a single batch. Power loss can still lose
// unsynced writes.
type tidb struct{ path string }

var _ database = tidb{}

func (t tidb) kind() kind          { return tidbServer }
func (t tidb) engine() wire.Engine { return wire.EngineTiDB }
func (t tidb) program() string     { return t.path }

// setsUpAtStart is false, because TiDB executes initialize-sql-file only during create.
func (t tidb) setsUpAtStart() bool { return false }

func (t tidb) settingsSQL() string {
	return "SET GLOBAL tidb_enable_1pc = ON;\nSET GLOBAL tidb_txn_commit_batch_size = 1073741824;\n"
}

// tidbReserved lists the settings that are reserved for the driver.
var tidbReserved = []string{
	"host", "port", "socket", "store", "path", "initialize-sql-file", "temp-dir", "tmp-storage-path", "split-table",
	"log.file.filename", "status.report-status", "security.skip-grant-table",
}

func (t tidb) config(s *storage, spec *wire.StorageSpec) ([]byte, error) {
	settings, err := tidbconf.Parse("tidb", spec.Parameters.TiDB, tidbReserved)
	if err != nil {
		return nil, err
	}
	for name, value := range map[string]any{
		"store": "unistore", "path": s.data(), "socket": s.socket, "temp-dir": s.tmp(), "tmp-storage-path": s.tmp(),
		"split-table": false, "initialize-sql-file": s.setup(), "status.report-status": false,
	} {
		settings.Set(name, value)
	}
	return []byte("# written by FrameDB before each start\n" + settings.TOML()), nil
}

// check runs tidb-server -V, which parses the configuration first. --config-check would
// accept misspelled settings and wrong types.
func (t tidb) check(ctx context.Context, s *storage, conf []byte) error {
	file := filepath.Join(s.dir, "check.conf")
	if err := writeFile(file, conf); err != nil {
		return err
	}
	defer os.Remove(file)
	var output bytes.Buffer
	cmd := exec.CommandContext(ctx, t.path, "--config="+file, "--config-strict", "-V")
	cmd.Stdout, cmd.Stderr = &output, &output
	err := runHelper(cmd)
	var exit *exec.ExitError
	if ctx.Err() != nil || !errors.As(err, &exit) || !exit.Exited() {
		return ctx.Err()
	}
	if crash := tidbCrash.FindString(output.String()); crash != "" {
		return wire.Errorf(wire.CodeInvalidArgument, "%s crashed at the start (%s): check that this build runs on the machine, or name another one in tidb_server", t.path, crash)
	}
	reason := strings.ReplaceAll(lastErrorOfTiDB(output.String()), "config file "+file, "the configuration")
	return wire.InField("parameters.tidb", wire.Errorf(wire.CodeInvalidArgument, "TiDB refuses the parameters: %s", reason))
}

// tidbFatal matches a fatal log line and captures its error, which may be quoted.
var tidbFatal = regexp.MustCompile(`(?m)^\[[^]]*\] \[FATAL\].*? \[error=("(?:[^"\\]|\\.)*"|[^]]*)\]`)

// tidbCrash is the line above a Go stack trace, which gives the cause.
var tidbCrash = regexp.MustCompile(`(?m)^(panic|fatal error): .*`)

// lastErrorOfTiDB returns the last fatal error, else the cause of a crash, else the last line.
func lastErrorOfTiDB(output string) string {
	if found := tidbFatal.FindAllStringSubmatch(output, -1); len(found) > 0 {
		text := found[len(found)-1][1]
		if plain, err := strconv.Unquote(text); err == nil {
			return plain
		}
		return text
	}
	lines := strings.Split(strings.TrimSpace(output), "\n")
	return cmp.Or(tidbCrash.FindString(output), lines[len(lines)-1])
}

// create bootstraps a database in dir with a temporary server that listens only on a
// private socket. This is a separate step because a server killed in its first second may
// never start again, or may never get its password and settings.
func (t tidb) create(ctx context.Context, s *storage, conf []byte, dir string) error {
	file, socket := filepath.Join(s.tmp(), "create.conf"), filepath.Join(s.tmp(), "s")
	if err := writeFile(file, conf); err != nil {
		return err
	}
	var output bytes.Buffer
	watchCtx, end := context.WithCancel(ctx)
	cmd := exec.CommandContext(watchCtx, t.path, "--config="+file, "--path="+dir, "--socket=s", "-P=0")
	cmd.Dir = s.tmp()
	cmd.Stdout, cmd.Stderr = &output, &output
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = restartGrace
	var wg sync.WaitGroup
	wg.Go(func() {
		for watchCtx.Err() == nil {
			if _, err := os.Stat(socket); err == nil {
				end() // it listens once it has executed the setup
			}
			retry.Sleep(watchCtx, pollInterval)
		}
	})
	err := runHelper(cmd)
	listened := watchCtx.Err() != nil
	end()
	wg.Wait()
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case listened && errors.Is(err, context.Canceled): // a clean shutdown
		return nil
	case diskIsFull(output.String()):
		return fileError(dir, syscall.ENOSPC)
	}
	return wire.Errorf(wire.CodeUnavailable, "%s could not create a database: %v: %s", t.path, err, lastErrorOfTiDB(output.String()))
}
