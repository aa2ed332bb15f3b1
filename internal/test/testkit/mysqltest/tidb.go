package mysqltest

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"

	"github.com/framedb/framedb/internal/test/testkit/proctest"
)

// tidbConfig is like that of the process driver, without privilege tables. TiDB allows that
// only to root.
const tidbConfig = `store = "unistore"
split-table = false
log.level = "error"
status.report-status = false
security.skip-grant-table = true
`

// startTiDB starts a tidb-server with its embedded store.
func (s *Server) startTiDB(program, dir string) {
	s.t.Helper()
	config := filepath.Join(dir, "tidb.toml")
	if err := os.WriteFile(config, []byte(tidbConfig), 0o600); err != nil {
		s.t.Fatal(err)
	}
	s.Process = proctest.Start(s.t, proctest.Config{
		Name: "tidb-server", Dir: dir,
		Command: func(port int) *exec.Cmd {
			cmd := exec.Command(program, "--config="+config, "--path="+filepath.Join(dir, "data"), "--temp-dir="+dir, "--socket="+s.Socket, "--host="+s.Host, "-P="+strconv.Itoa(port))
			cmd.Dir, cmd.Env = dir, append(os.Environ(), "TMPDIR="+dir) // its slow log goes to the working directory
			return cmd
		},
		// Only one-phase commits survive a kill.
		Ready: func(int) error {
			return s.exec("SET GLOBAL tidb_enable_1pc = ON, GLOBAL tidb_txn_commit_batch_size = 1073741824")
		},
	})
	s.Port = s.OnPort
	s.t.Cleanup(s.LogFailure)
	if err := s.exec("CREATE DATABASE framedb"); err != nil {
		s.t.Fatal(err)
	}
}
