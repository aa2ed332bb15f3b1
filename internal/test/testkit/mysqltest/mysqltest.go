// Package mysqltest starts real mariadbd processes and stops them when the test ends. Such
// tests cover only the MySQL protocol: MariaDB has none of TiDB's limits.
//
//	s := mysqltest.Start(t)         one server, TCP on a free port and a unix socket
//	s.SocketDSN()                   for github.com/go-sql-driver/mysql, database "framedb"
//	s.Database()                    the DSN of a new, empty database
//	s.Settle()                      before the first Kill
//	s.Kill(), s.Restart()           send SIGKILL; start again with the same data
//	mysqltest.StartGalera(t, 3)     three servers that replicate each other
//
// There are no privilege tables: every user may do everything, over loopback.
//
// If FRAMEDB_TEST_MYSQL names an initialized data directory of MySQL, each server is a mysqld
// with a copy of it. That server accepts only root, without a password, and those of AddUser.
// If FRAMEDB_TEST_TIDB_SERVER names a tidb-server, each server is one, and ignores its options.
package mysqltest

import (
	"database/sql"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
)

// Server is one mariadbd process.
type Server struct {
	*proctest.Process
	wire.Endpoint
	Socket string

	t         testing.TB
	program   string
	databases atomic.Int64
}

// Start starts an empty server that syncs its log at each commit; args are
// further options, such as "--max-allowed-packet=1M".
func Start(t testing.TB, args ...string) *Server {
	t.Helper()
	dir := proctest.TempDir(t)
	s := &Server{t: t, Socket: filepath.Join(dir, "s")}
	s.Host = "127.0.0.1"
	if program := os.Getenv("FRAMEDB_TEST_TIDB_SERVER"); program != "" {
		s.startTiDB(program, dir)
		return s
	}
	data := filepath.Join(dir, "data")
	program, own, err := "mariadbd", []string{"--skip-grant-tables", "--innodb-log-file-size=96M", "--aria-pagecache-buffer-size=1M"}, os.Mkdir(data, 0o700)
	if template := os.Getenv("FRAMEDB_TEST_MYSQL"); template != "" && err == nil {
		program, own, err = "mysqld", []string{"--mysqlx=OFF", "--skip-log-bin"}, os.CopyFS(data, os.DirFS(template))
	}
	if err != nil {
		t.Fatal(err)
	}
	s.launch(dir, program, slices.Concat(own, args), nil)
	if err := s.exec("CREATE DATABASE framedb"); err != nil {
		t.Fatal(err)
	}
	return s
}

// launch starts the process with its files in dir. A nil env is that of the test.
func (s *Server) launch(dir, program string, args, env []string) {
	s.t.Helper()
	data := filepath.Join(dir, "data")
	args = slices.Concat([]string{
		"--no-defaults", "--user=root", "--datadir=" + data, "--socket=" + s.Socket, "--pid-file=" + filepath.Join(dir, "pid"),
		"--tmpdir=" + dir, // a server that starts deletes the temporary tables that it finds there
		"--bind-address=" + s.Host, "--skip-name-resolve", "--character-set-server=utf8mb4", "--collation-server=utf8mb4_bin",
		"--innodb-buffer-pool-size=64M", "--key-buffer-size=64K",
	}, args)
	s.Process = proctest.Start(s.t, proctest.Config{
		Name: program, Dir: dir,
		Command: func(port int) *exec.Cmd {
			cmd := exec.Command(program, append(slices.Clone(args), "--port="+strconv.Itoa(port))...)
			cmd.Env = env
			return cmd
		},
		Ready: func(int) error { return s.exec("DO 1") },
	})
	s.Port, s.program = s.OnPort, program
	s.t.Cleanup(s.LogFailure)
}

// Address returns the server's host:port.
func (s *Server) Address() string { return net.JoinHostPort(s.Host, strconv.Itoa(s.Port)) }

// Exec runs a statement that must succeed.
func (s *Server) Exec(query string) {
	s.t.Helper()
	if err := s.exec(query); err != nil {
		s.t.Fatalf("%s: %v", query, err)
	}
}

func (s *Server) exec(query string) error {
	db, err := sql.Open("mysql", s.dsn("unix", s.Socket, ""))
	if err != nil {
		return err
	}
	defer db.Close()
	_, err = db.Exec(query)
	return err
}

// AddUser makes the server accept a login. The password must not contain a quote.
func (s *Server) AddUser(name, password string) {
	s.t.Helper()
	if s.program != "mysqld" {
		return
	}
	if err := errors.Join(s.exec(fmt.Sprintf("CREATE USER %s IDENTIFIED BY '%s'", name, password)), s.exec("GRANT ALL ON *.* TO "+name)); err != nil {
		s.t.Fatal(err)
	}
}

// Settle shuts the server down cleanly and restarts it. Call it before Kill: a new server
// that has not flushed its system tables cannot restart.
func (s *Server) Settle() {
	s.t.Helper()
	s.Stop()
	s.Restart()
}

// Database creates an empty database and returns its DSN, over the unix socket.
func (s *Server) Database() string {
	s.t.Helper()
	name := fmt.Sprintf("t%d", s.databases.Add(1))
	if err := s.exec("CREATE DATABASE " + name); err != nil {
		s.t.Fatal(err)
	}
	return s.dsn("unix", s.Socket, name)
}

// SocketDSN returns the DSN of the database "framedb", over the unix socket.
func (s *Server) SocketDSN() string { return s.dsn("unix", s.Socket, "framedb") }

func (s *Server) dsn(network, addr, db string) string {
	cfg := mysql.NewConfig()
	cfg.User, cfg.Net, cfg.Addr, cfg.DBName = "root", network, addr, db
	cfg.Timeout = time.Minute
	cfg.Logger = &mysql.NopLogger{}
	return cfg.FormatDSN()
}
