//go:build e2e

package e2e

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/internal/test/testkit"
)

func TestTornBackupIsRepairedInTheSentinelsContainer(t *testing.T) {
	const name = "cluster-torn"
	restoreRight := revokeLogs(t)

	// The lab's image lacks the link, which Redis' own images have.
	pod := damageBackup(t, name, 1, `ln -s /usr/bin/redis-server /data/redis-check-aof
		for log in *.incr.aof; do head -c 4096 /dev/zero >>$log; done`)

	// An agent that still has the Role of an earlier version leaves the log to the operator.
	advice := awaitAdvice(t, "status", "kubectl -n framedb logs")
	showLog := testkit.RemedyArgs(t, advice, "kubectl -n framedb logs")
	eventually(t, time.Minute, "the log names the damage", func() error {
		if log, err := kubectl(showLog...); !strings.Contains(log, "Bad file format") {
			return fmt.Errorf("got %q, %v", log, err)
		}
		return nil
	})

	restoreRight()
	advice = awaitAdvice(t, "status", "redis-check-aof")
	_, repair, _ := strings.Cut(advice, "otherwise")
	followInPod(t, testkit.RemedyArgs(t, repair, "kubectl", "redis-check-aof", "/data/redis-check-aof"))
	restartAsAdvised(t, advice, pod)

	eventually(t, 3*time.Minute, name+" is ready again", ready(name, 1))
	awaitFrame(t, name)
}

func TestDamagedBackupOfTheMasterYieldsAfterItsRemedy(t *testing.T) {
	for name, script := range map[string]string{
		"cluster-short-base": `for base in *.base.rdb; do head -c 40 $base >cut; mv cut $base; done`,
		"cluster-empty-base": `for base in *.base.rdb; do : >$base; done`,
	} {
		t.Run(name, func(t *testing.T) {
			pod := damageBackup(t, name, 2, script)

			advice := awaitAdvice(t, "status", pod+" does not run: its backup is damaged")
			followInPod(t, testkit.RemedyArgs(t, advice, "kubectl -n framedb exec"))
			restartAsAdvised(t, advice, pod)

			eventually(t, 3*time.Minute, name+" is ready again", ready(name, 2))
			awaitFrame(t, name)
		})
	}
}

// revokeLogs takes the right to read logs from the agents, until restore is called or the test ends.
func revokeLogs(t *testing.T) (restore func()) {
	t.Helper()
	replace := func(from, to string) {
		role := must(t, "-n", namespace, "get", "role", "framedb", "-o", "json")
		must(t, "replace", "-f", file(t, strings.Replace(role, from, to, 1)))
	}

	replace(`"pods/log"`, `"pods/none"`)
	restore = func() { replace(`"pods/none"`, `"pods/log"`) }
	t.Cleanup(restore)
	return restore
}

// damageBackup creates a cluster with a frame, runs a script in the master's folder appendonlydir, and
// ends all pods at once. It returns the master's pod.
func damageBackup(t *testing.T, name string, members int, script string) string {
	t.Helper()
	for i := range members {
		provideVolumeOf(t, name, fmt.Sprint(name, "-", i))
	}
	createWith(t, name, sized(members)+`, "backup": true, "kubernetes": {"storage_class": "`+name+`", "storage_size": "512Mi"}`)
	eventually(t, 3*time.Minute, name+" is ready", ready(name, members))
	writeFrame(t, name, members)

	pod := master(t, name)
	must(t, "-n", namespace, "exec", pod, "-c", "sentinel", "--", "sh", "-ec", "cd /data/appendonlydir\n"+script)
	must(t, "-n", namespace, "delete", "pods", "-l", "release="+name, "--grace-period=1")
	return pod
}

// followInPod runs kubectl exec, and confirms its question. The Sentinel's container may still be starting.
func followInPod(t *testing.T, args []string) {
	t.Helper()
	eventually(t, time.Minute, "the remedy runs", func() error {
		command := exec.Command("kubectl", args...)
		command.Stdin = strings.NewReader("y\n")
		if out, err := command.CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w: %s", command, err, out)
		}
		return nil
	})
}

func restartAsAdvised(t *testing.T, advice, pod string) {
	t.Helper()
	must(t, testkit.RemedyArgs(t, advice, "kubectl -n framedb delete pod "+pod)...)
}
