package process

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"time"

	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/client/wire"
)

// database returns the kind of server that wrote a persistent instance's data. A new instance
// gets MariaDB unless TiDBServer is set, because TiDB's embedded store loses commits at a power
// cut, and never frees space.
//
// Errors: ErrUnavailable (a program is missing) with the key to set.
func (c *Config) database(existing kind) (database, error) {
	if existing == tidbServer || (existing == "" && c.TiDBServer != "") {
		return c.tidb()
	}
	return c.mariadb()
}

func (c *Config) tidb() (database, error) {
	path, err := findProgram(c.TiDBServer, "tidb-server")
	if err != nil && c.TiDBServer == "" {
		if installed := tiupServerPath(); installed != "" {
			return tidb{installed}, nil
		}
	}
	if err != nil {
		return nil, wire.InField("tidb_server", wire.Errorf(wire.CodeUnavailable, "%v: install TiDB or set tidb_server to the program", err))
	}
	return tidb{path}, nil
}

// tiupServerPath returns the tidb-server that TiUP installed last, or "". TiUP does not add it to
// PATH.
func tiupServerPath() (newest string) {
	home := os.Getenv("TIUP_HOME")
	if home == "" {
		user, err := os.UserHomeDir()
		if err != nil {
			return ""
		}
		home = filepath.Join(user, ".tiup")
	}
	var latest time.Time
	found, _ := filepath.Glob(filepath.Join(home, "components", "tidb", "*", "tidb-server"))
	for _, path := range found {
		if st, err := os.Stat(path); err == nil && st.ModTime().After(latest) {
			newest, latest = path, st.ModTime()
		}
	}
	return newest
}

// mariadbPaths are the paths that distributions use. They are often not in PATH.
var mariadbPaths = [...]string{"/usr/sbin/mariadbd", "/usr/libexec/mariadbd", "/usr/local/sbin/mariadbd"}

// CheckDatabase returns ErrUnavailable, with the remedy, if the driver finds no program for a new
// persistent instance. The parameters have no say in that.
func (d *Driver) CheckDatabase(wire.StorageParameters) error {
	_, err := d.cfg.database("")
	return err
}

// HasMariaDB reports whether the driver finds the program of MariaDB.
func (d *Driver) HasMariaDB() bool {
	_, err := d.cfg.mariadb()
	return err == nil
}

func (c *Config) mariadb() (database, error) {
	path, err := findProgram(c.MariaDB, "mariadbd")
	if err == nil {
		return mariadb{path}, nil
	}
	for _, place := range mariadbPaths {
		if _, missing := exec.LookPath(place); missing == nil && c.MariaDB == "" {
			return mariadb{place}, nil
		}
	}
	return nil, wire.InField("mariadbd", wire.Errorf(wire.CodeUnavailable, "%v: install MariaDB (apt-get install mariadb-server-core) or set mariadbd to the program", err))
}

// runHelper runs a program to completion with an empty environment. The kernel kills it
// when the starting thread exits. That thread is locked, so it exits only with this
// process.
func runHelper(cmd *exec.Cmd) error {
	cmd.Env = []string{}
	cmd.SysProcAttr = processAttr(true)
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	return cmd.Run()
}

// syncAll flushes the file system that holds dir. A program may exit without syncing its
// files.
func syncAll(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer f.Close()
	return unix.Syncfs(int(f.Fd()))
}
