package process

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/client/wire"
)

// database returns the kind of server that wrote a persistent instance's data. A new instance
// gets MariaDB, because TiDB's embedded store never frees space, unless TiDB is asked for or is
// the only one installed.
//
// Errors: ErrUnavailable (a program is missing) with the key to set.
func (c *Config) database(existing kind, parameters wire.StorageParameters) (database, error) {
	switch existing {
	case tidbServer:
		return c.tidb()
	case mariadbServer:
		return c.mariadb()
	}

	embedded, missing := c.tidb()
	if c.TiDBServer != "" || (missing == nil && asksForTiDB(parameters)) {
		return embedded, missing
	}

	db, err := c.mariadb()
	if err != nil && c.MariaDB == "" {
		if missing == nil {
			return embedded, nil
		}
		return nil, wire.InField("mariadbd", wire.Errorf(wire.CodeUnavailable,
			"there is neither tidb-server nor mariadbd in PATH: install MariaDB (apt-get install mariadb-server-core), or create the instance on an external server"))
	}
	return db, err
}

// asksForTiDB reports whether the parameters have a setting of tidb-server. Its names have no
// underscore, unlike nearly all of MariaDB's variables.
func asksForTiDB(parameters wire.StorageParameters) bool {
	var settings map[string]json.RawMessage
	_ = json.Unmarshal(parameters.TiDB, &settings) // the chosen server reports what is wrong

	for name := range settings {
		if !strings.Contains(name, "_") {
			return true
		}
	}
	return false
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
// persistent instance.
func (d *Driver) CheckDatabase(parameters wire.StorageParameters) error {
	_, err := d.cfg.database("", parameters)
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
