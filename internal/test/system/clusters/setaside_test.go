package clusters

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/deploy/process"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestStatusNamesDataThatWasSetAsideUntilItIsDeleted(t *testing.T) {
	t.Parallel()
	a := agenttest.Start(t)
	a.Framedb("cluster create c --node-tag node-1 --replicas 1", 0)
	agenttest.Must(t, putText(t, newStore(a, "c"), "acknowledged"))
	a.MustStop()

	// An agent does this when it returns after a takeover.
	driver, err := process.New(process.Config{Dir: a.ClusterDir(""), SocketDir: filepath.Dir(a.RedisSocket("c")), Host: a.Host, Password: a.Password()})
	agenttest.Must(t, err)
	frames, err := driver.SetAside(t.Context(), "c")
	agenttest.Must(t, errors.Join(err, driver.Close(t.Context())))
	database := filepath.Join(a.Dir, "storage", ".set-aside-corpus-20260704T120000.000")
	agenttest.Must(t, os.MkdirAll(database, 0o700))

	a.StartReady()
	a.Framedb("cluster remove c --yes", 0)
	a.AwaitStatus(0, "has set aside frames and objects", frames, database)

	agenttest.Must(t, errors.Join(os.RemoveAll(frames), os.RemoveAll(database)))
	testkit.Eventually(t, func() error {
		if out, code := a.RunStatus(); code != 0 || strings.Contains(out, "set aside") {
			return fmt.Errorf("got %s, want a status without the deleted data", out)
		}
		return nil
	})
}
