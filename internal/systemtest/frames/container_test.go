package frames

import (
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/framedb/framedb/internal/testkit/agenttest"
)

func TestCommandWithoutARouteToRedisGoesThroughTheAgent(t *testing.T) {
	t.Parallel()
	a := agenttest.Start(t)
	a.Framedb("cluster create c --node-tag node-1 --replicas 1", 0)
	a.Framedb("source map gate --cluster c --ref-count 1", 0)

	// As in a second container, the command gets the password, but has a network of its own.
	contained := func(line string) string {
		t.Helper()
		cmd := exec.Command(a.Binary, strings.Fields(line)...)
		cmd.Env = append(agenttest.Environ(), "FRAMEDB_ADDR="+a.SocketAddr())
		cmd.Stdin = strings.NewReader("the bytes")
		cmd.SysProcAttr = &syscall.SysProcAttr{
			Cloneflags:  syscall.CLONE_NEWUSER | syscall.CLONE_NEWNET,
			UidMappings: []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}},
		}

		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("framedb %s: %v\n%s", line, err, out)
		}
		return string(out)
	}

	contained("object put c/x -")
	agenttest.Must(t, agenttest.ContainsAll(contained("object get c/x -"), "the bytes"))

	contained("frame put gate - --size 1x1")
	agenttest.Must(t, agenttest.ContainsAll(contained("frame list gate"), "1x1"))
}
