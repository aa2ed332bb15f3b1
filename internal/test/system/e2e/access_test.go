//go:build e2e

package e2e

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
)

// openAPI is the variable with which most tests need no token. installChart goes without it.
const openAPI = "FRAMEDB_ANONYMOUS_ROLE=admin"

// giveToken runs the manual's command that gives a namespace its token.
func giveToken(t *testing.T, to string) {
	t.Helper()
	const command = `token=$(kubectl -n %s exec ds/framedb-agent -- framedb token create workers-%s --role writer) &&
		kubectl -n %s create secret generic framedb-token --from-file=token=/dev/stdin <<<"$token"`
	output(t, "bash", "-c", fmt.Sprintf(command, namespace, strings.ToLower(rand.Text()), to))
}

// awaitClosedAgents is like awaitAgents for agents that refuse this test. It then gives the test's clients a token.
func awaitClosedAgents(t *testing.T) {
	t.Helper()
	awaitRollout(t)
	for _, node := range nodeNames {
		eventually(t, time.Minute, "the agent of "+node+" has three members", func() error {
			out, err := tryInPod(node, "status -o json", nil)
			if err != nil {
				return err
			}

			var s agentStatus
			if err := json.Unmarshal([]byte(out), &s); err != nil || len(s.Members) != len(nodeNames) || s.Leader == "" {
				return fmt.Errorf("got %s, %v", out, err)
			}
			return nil
		})
	}

	for _, ip := range nodeIPs() {
		if _, err := status(ip); err == nil || !strings.Contains(err.Error(), "401") {
			t.Errorf("got %v without a token at %s, want 401", err, ip)
		}
	}

	token := inPod(t, "node1", "token create e2e --role admin", nil)
	t.Setenv(client.EnvTokenFile, file(t, token))
}

// checkSocketsAreKept checks that another user cannot take the names of a stopped agent's sockets.
func checkSocketsAreKept(t *testing.T) {
	t.Helper()
	dirs, _ := filepath.Glob(os.Getenv("KUBELAB_RUN") + "/nodes/*/fs/var/lib/framedb/sockets")
	if len(dirs) != len(nodeNames) {
		t.Fatalf("got the directories %v, want one on each node", dirs)
	}

	const asPod = "touch free && ! mv -f free agent.sock && ! mv -f free agent.sock.shm && rm free"
	for _, dir := range dirs {
		cmd := exec.Command("setpriv", "--reuid=65532", "--regid=65532", "--clear-groups", "sh", "-c", asPod)
		cmd.Dir = dir
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%s: got %v, want both names refused to a pod's user\n%s", dir, err, out)
		}
	}
}
