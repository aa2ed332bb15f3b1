package nodes

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestContainerRunsOnVolumeOfAnotherOwner(t *testing.T) {
	t.Parallel()
	p := agenttest.New(t)
	const nobody = 65534
	if err := os.Chown(p.Dir, cmp.Or(os.Geteuid(), nobody), -1); err != nil {
		t.Fatal(err)
	}
	p.Env = []string{"KUBERNETES_SERVICE_HOST=127.0.0.1"}
	for range 2 {
		p.StartReady()
		p.MustStop()
	}
}

func TestRecoverRefusesDirectoryOfAnotherUser(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("only root can give a file to another user")
	}
	dir := t.TempDir()
	lock := filepath.Join(dir, "agent.lock")
	if err := errors.Join(os.WriteFile(lock, nil, 0o600), os.Chown(lock, 12345, 12345)); err != nil {
		t.Fatal(err)
	}
	_, err := recoverIn(t, dir, "--voter", "n1=127.0.0.1:5001")
	if err := agenttest.ContainsAll(fmt.Sprint(err), "sudo -u"); err != nil {
		t.Error(err)
	}
}
