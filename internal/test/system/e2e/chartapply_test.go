//go:build e2e

package e2e

import (
	"crypto/rand"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// declared is the manual's file for the chart's Job.
const declared = `
apply:
  file:
    buckets:
    - {name: corpus}
    links:
    - {bucket: corpus, folder: photos/, origin: /origins/nas, shared: true}
`

// installWithTokensAndAFile installs the chart with values-tokens.yaml and a file for its Job, runs the example's
// workers with a token, and uninstalls the chart again. It needs both namespaces of useBuckets.
func installWithTokensAndAFile(t *testing.T) {
	t.Helper()
	start := time.Now()
	token := rand.Text()
	tokens := fmt.Sprintf("admin admin %s\nworkers writer %s\n", rand.Text(), token)
	must(t, "-n", namespace, "create", "secret", "generic", "framedb-tokens", "--from-literal=tokens="+tokens)
	must(t, "-n", workersNamespace, "delete", "secret", "framedb-token")
	must(t, "-n", workersNamespace, "create", "secret", "generic", "framedb-token", "--from-literal=token="+token)

	values := []string{
		"--set", agentImage + ",minFree=256MiB",
		"--values", chart + "/values-tokens.yaml", "--values", originValues(t), "--values", file(t, declared),
	}
	if logs := rollOutAndApply(t, "install", values); !strings.Contains(logs, "corpus/photos/") {
		t.Errorf("got\n%s\nwant the link among the changes", logs)
	}

	for _, ip := range nodeIPs() {
		_, err := post(ip, "/nodes/labelFramedbNode", `{"nodeName": "node2", "framedbName": "other"}`)
		if err == nil || !strings.Contains(err.Error(), "401") {
			t.Errorf("got %v for a label without a token at %s, want 401", err, ip)
		}
	}

	const want = "photos/linked.png {'shape': [200, 400, 3]}"
	if logs := runJob(t, ""); !strings.Contains(logs, want) {
		t.Errorf("got\n%s\nwant the line %s", logs, want)
	}

	if logs := rollOutAndApply(t, "upgrade", values); !strings.Contains(logs, "0 changes made, 2 unchanged") {
		t.Errorf("got\n%s\nwant no change from the same file", logs)
	}

	inPod(t, "node1", "bucket remove corpus --yes", nil)
	awaitMarks(t, "!bucket.framedb/corpus", "node1 node2 node3")
	output(t, "helm", "uninstall", "framedb", "--namespace", namespace, "--wait")
	t.Logf("tokens, a declared bucket and link, and a job in %v", time.Since(start).Round(time.Second))
}

// rollOutAndApply installs or upgrades the chart, which waits for its Job. It returns the logs of all attempts.
func rollOutAndApply(t *testing.T, verb string, values []string) string {
	t.Helper()
	args := append([]string{verb, "framedb", chart, "--namespace", namespace, "--wait", "--timeout", "6m"}, values...)
	out, failed := exec.Command("helm", args...).CombinedOutput()

	// Unlike app, this label leaves out the pods of previous Jobs.
	uid, _ := kubectl("-n", namespace, "get", "jobs", "--sort-by=.metadata.creationTimestamp", "-o", "jsonpath={.items[-1].metadata.uid}")
	logs, err := kubectl("-n", namespace, "logs", "-l", "batch.kubernetes.io/controller-uid="+uid, "--tail=-1")
	if failed != nil || err != nil {
		t.Fatalf("helm %s: %v, %v\n%s\n%s\n%s", verb, failed, err, out, logs, state())
	}
	return logs
}
