package buckets

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
)

// confinedMariaDB stands in for an AppArmor profile while the file PROGRAM.confined exists. The real server
// then runs as a user to whom the agent's folders are closed. Like the profile, it also loses an inherited log file.
const confinedMariaDB = `#!/bin/sh
export PATH=/usr/sbin:/usr/bin:/usr/local/sbin:/usr/libexec
[ -e "$0.confined" ] || exec mariadbd "$@"
[ -f /dev/stderr ] && exec > /dev/null 2>&1
exec setpriv --reuid 65534 --regid 65534 --clear-groups mariadbd "$@"
`

func TestConfinedMariaDBIsNamedAndNotRepaired(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("a server of another user needs root")
	}

	program := filepath.Join(t.TempDir(), "mariadbd")
	agenttest.Must(t, proctest.WriteFile(program, []byte(confinedMariaDB), 0o755))
	a := agenttest.Start(t, "FRAMEDB_MARIADBD="+program)
	a.Framedb("bucket create corpus", 0)
	a.AwaitEngine("corpus", wire.EngineMariaDB)
	agenttest.Must(t, putCorpus(a, "a", 100))

	wantCause := func(id, dir string) {
		t.Helper()
		var info string
		testkit.Eventually(t, func() error {
			info, _ = a.Execute(t.Context(), "storage", "info", id)
			return agenttest.ContainsAll(info, "AppArmor", fmt.Sprintf(`"%s/**" rwk,`, dir), "/etc/apparmor.d/local/mariadbd")
		})

		status, _ := a.RunStatus()
		if text := info + status; strings.Contains(text, "repair") || strings.Contains(text, "parameters") {
			t.Errorf("got\n%s\nwant neither a repair nor the parameters", text)
		}
	}

	a.MustStop()
	a.KillServers()
	agenttest.Must(t, os.WriteFile(program+".confined", nil, 0o600))
	a.StartReady()

	a.Framedb("bucket create fresh", 0)
	a.AwaitEngine("fresh", wire.EngineSQLite)
	wantCause("corpus", a.BodiesDir())

	a.Change("POST", "/v1/storage?wait=0s", `{"framedb_id": "rows", "node_tag": "node-1"}`)
	wantCause("rows", filepath.Join(a.Dir, "storage"))

	agenttest.Must(t, os.Remove(program+".confined"))
	a.MustStop()
	a.StartReady()
	a.AwaitEngine("rows", wire.EngineMariaDB)
	a.AwaitStatus(0)
	agenttest.Must(t, checkCorpus(a, "a", 100))
}
