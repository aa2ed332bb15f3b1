//go:build e2e && slow

package e2e

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"
)

// TestInstallationFoundsOneDeployment gives three nodes the setting that is meant for one.
func TestInstallationFoundsOneDeployment(t *testing.T) {
	all := []labNode{1, 2, 3}
	var id string
	await := func(t *testing.T, wantsSame bool) {
		t.Helper()
		before := id
		if id = awaitDeployment(t, all...); (id == before) != wantsSame {
			t.Fatalf("got the deployment %s after %s, want the same one: %v", id, before, wantsSame)
		}
		awaitRecord(t)
	}

	runSteps(t,
		step{"an install", func(t *testing.T) {
			createAgentsNamespace(t)
			installAgents(t, "--set", "expect=1")
			await(t, false)
			awaitMembers(t, "voters", isVoter, all...)
			putThroughTheService(t)
		}},
		step{"a new install whose empty node starts first", func(t *testing.T) {
			uninstall(t)
			wipeData(t, 1)
			onNodes(t, "kill", all[1:])
			installAgents(t, "--set", "expect=1")
			awaitReadiness(t, 1, regexp.MustCompile("for the agents of node2, node3, which may have data"))

			onNodes(t, "start", all[1:])
			await(t, true)
		}},
		step{"the loss of all data", func(t *testing.T) {
			onNodes(t, "kill", all)
			wipeData(t, all...)
			onNodes(t, "start", all)

			var remedy string
			for _, n := range all {
				remedy = awaitReadiness(t, n, regexp.MustCompile(`kubectl [\w -]+`))
			}
			must(t, strings.Fields(remedy)[1:]...)
			await(t, false)
		}},
		step{"a new install without data", func(t *testing.T) {
			uninstall(t)
			wipeData(t, all...)
			installAgents(t, "--set", "expect=1")
			await(t, false)
		}},
		step{"kustomize with data", func(t *testing.T) {
			uninstall(t)
			must(t, "apply", "-k", ownOverlay(t, "overlays/single"))
			await(t, true)
		}},
		step{"kustomize without data", func(t *testing.T) {
			must(t, "delete", "-k", ownOverlay(t, "overlays/single"), "--timeout=120s")
			wipeData(t, all...)
			must(t, "apply", "-k", ownOverlay(t, "overlays/single"))
			await(t, false)
		}},
	)
}

func awaitRecord(t *testing.T) {
	t.Helper()
	must(t, "-n", namespace, "wait", "configmap/framedb-deployment", "--for=create", "--timeout=2m")
}

// putThroughTheService opens a connection for each put, so the Service spreads them over the agents.
func putThroughTheService(t *testing.T) {
	t.Helper()
	inPod(t, "node1", "bucket create corpus --wait 2m", nil)
	awaitAgents(t)

	for i := range 12 {
		url := fmt.Sprintf("http://%s/v1/framedbs/corpus/objects/%d", agentsService, i)
		output(t, "curl", "--fail-with-body", "--silent", "--show-error", "--noproxy", "*", "--upload-file", "doc.go", url)
	}
}

func wipeData(t *testing.T, nodes ...labNode) {
	t.Helper()
	for _, n := range nodes {
		if err := os.RemoveAll(os.Getenv("KUBELAB_RUN") + "/nodes/" + n.number() + "/fs/var/lib/framedb"); err != nil {
			t.Fatal(err)
		}
	}
}

// awaitReadiness waits until an agent gives a certain reason for not being ready, and returns the match.
func awaitReadiness(t *testing.T, n labNode, reason *regexp.Regexp) (match string) {
	t.Helper()
	eventually(t, 3*time.Minute, fmt.Sprintf("%v is not ready, and says %q", n, reason), func() error {
		answer, err := request(n.ip(), "GET", "/readyz", "", "")
		if err == nil {
			return errors.New("it is ready")
		}
		if match = reason.FindString(string(answer)); match == "" {
			return err
		}

		t.Logf("%v: %s", n, answer)
		return nil
	})
	return match
}

func TestUpgradeLosesNoWrite(t *testing.T) { checkUpgradeKeepsWrites(t, false) }

// Data format 7 has no record of its deployment. run.sh chooses that release by the test's name.
func TestUpgradeFromFormat7RecordsTheDeployment(t *testing.T) { checkUpgradeKeepsWrites(t, true) }

// replacesPods is for a release whose pods do not name their cluster.
func checkUpgradeKeepsWrites(t *testing.T, replacesPods bool) {
	must(t, "label", "nodes", "--all", "framedb="+tag)
	createAgentsNamespace(t)
	rollOut(t, "install", os.Getenv("E2E_RELEASE")+"/deploy/helm/framedb", "--set", "image=localhost/framedb:release,"+labValues)
	id := awaitDeployment(t, 1, 2, 3)

	sizes := map[string]int{"cameras": 3, "single": 1}
	before, checks := map[string]map[string]bool{}, map[string]func(){}
	for name, members := range sizes {
		createWith(t, name, sized(members))
		eventually(t, 3*time.Minute, name+" is ready", ready(name, members))
		before[name] = podUIDs(t, name)
		checks[name] = keepWriting(t, name)
	}

	upgradeRelease(t, "--reuse-values", "--set", openAgents)
	awaitRecord(t)
	for name, members := range sizes {
		if replacesPods {
			awaitNewPods(t, name, members, before[name])
		}
		eventually(t, 8*time.Minute, name+" is ready", ready(name, members))
		checks[name]()
	}

	if got := awaitDeployment(t, 1, 2, 3); got != id {
		t.Errorf("got the deployment %s, want %s", got, id)
	}
}

// upgradeRelease upgrades the chart of a release. Old and new agents never run side by side, so it replaces all pods at once.
func upgradeRelease(t *testing.T, flags ...string) {
	t.Helper()
	output(t, "helm", append([]string{"upgrade", "framedb", chart, "--namespace", namespace}, flags...)...)

	remedy := []string{"-n", namespace, "delete", "pods", "-l", "app=framedb-agent"}
	eventually(t, 3*time.Minute, "the first new pod waits, and names the remedy", func() error {
		logs, err := kubectl("-n", namespace, "logs", "-l", "app=framedb-agent", "--tail=20")
		if !strings.Contains(logs, "kubectl "+strings.Join(remedy, " ")) {
			return fmt.Errorf("got %v and\n%s", err, logs)
		}
		return nil
	})

	must(t, remedy...)
	awaitAgents(t)
}
