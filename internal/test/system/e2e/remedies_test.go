//go:build e2e

package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/internal/test/testkit"
)

func framedbCommand(args ...string) *exec.Cmd {
	return exec.Command(os.Getenv("E2E_BINARY"), append([]string{"--addr", nodeIPs()[0] + ":5000"}, args...)...)
}

// framedb runs a command that must succeed, and returns what it prints.
func framedb(t *testing.T, args ...string) string {
	t.Helper()
	out, err := framedbCommand(args...).CombinedOutput()
	if err != nil {
		t.Fatalf("framedb %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}

// awaitAdvice waits until a command prints a text, whatever its exit code. It returns the output.
func awaitAdvice(t *testing.T, command, want string) (printed string) {
	t.Helper()
	eventually(t, 3*time.Minute, "framedb "+command+" advises "+want, func() error {
		out, _ := framedbCommand(strings.Fields(command)...).CombinedOutput()
		if printed = string(out); !strings.Contains(printed, want) {
			return fmt.Errorf("got\n%s", printed)
		}
		return nil
	})

	t.Logf("$ framedb %s\n%s", command, printed)
	return printed
}

func TestRemedyOfAMissingTagReplacesALabel(t *testing.T) {
	const name = "cluster-untagged"
	relabelNode3(t, "former")
	createOn(t, name, "former", sized(1))
	eventually(t, 3*time.Minute, name+" is ready", ready(name, 1))
	writeFrame(t, name, 1)

	relabelNode3(t, tag)
	advice := awaitAdvice(t, "status", "kubectl label")
	must(t, testkit.RemedyArgs(t, advice, "kubectl label", "NODE", "node3")...)

	eventually(t, time.Minute, "the finding ends", func() error {
		if out, _ := framedbCommand("status").CombinedOutput(); strings.Contains(string(out), "kubectl label") {
			return fmt.Errorf("got\n%s", out)
		}
		return ready(name, 1)()
	})
	awaitFrame(t, name)
}

func TestRemedyOfLeftoverClaimsFreesTheName(t *testing.T) {
	t.Parallel()
	const name = "cluster-leftover"
	for i := range 2 {
		must(t, "apply", "-f", file(t, fmt.Sprintf(`apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: redis-data-%[1]s-redis-node-%[2]d, namespace: %[3]s, labels: {app: redis, release: %[1]s}}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
`, name, i, namespace)))
	}

	advice := awaitAdvice(t, "cluster create "+name+" --node-tag "+tag, "delete pvc")
	must(t, testkit.RemedyArgs(t, advice, "kubectl -n")...)

	createWith(t, name, sized(1))
	eventually(t, 3*time.Minute, name+" is ready", ready(name, 1))
}

func TestRemedyOfADrainKeepsTheData(t *testing.T) {
	const name = "cluster-kept"
	relabelNode3(t, "lonely")
	for i := range 2 { // a temporary member needs one too
		provideVolumeOf(t, name, fmt.Sprint(name, "-", i))
	}
	createOn(t, name, "lonely", sized(1)+`, "kubernetes": {"storage_class": "`+name+`", "storage_size": "512Mi"}`)
	eventually(t, 3*time.Minute, name+" is ready", ready(name, 1))
	writeFrame(t, name, 1)

	advice := drainInFrameDB(t, "node3")
	t.Log(advice)
	t.Log(framedb(t, testkit.RemedyArgs(t, advice, "framedb cluster update")...))

	// The operator goes on as soon as the command has ended.
	before := podUIDs(t, name)
	evict(t, "node3", name)
	must(t, "uncordon", "node3")
	awaitNewPods(t, name, 1, before)
	awaitFrame(t, name)
}

// relabelNode3 gives node3 a tag until the test ends.
func relabelNode3(t *testing.T, to string) {
	t.Helper()
	must(t, "label", "node", "node3", "--overwrite", "framedb="+to)
	t.Cleanup(func() { must(t, "label", "node", "node3", "--overwrite", "framedb="+tag) })
}
