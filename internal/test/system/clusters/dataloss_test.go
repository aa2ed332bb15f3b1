package clusters

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/framedb/framedb/internal/lib/feature"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestLostFramesAreReportedAndAlerted(t *testing.T) {
	t.Parallel()
	p := agenttest.New(t)
	reconcile := func() { p.Call(http.MethodPost, "/v1/clusters/c/sync", "") }
	p.StartReady()
	p.Change(http.MethodPost, "/v1/clusters", `{"name": "c", "node_tag": "node-1", "replicas": 1, "quorum": 1}`)
	p.AwaitStatus(0, " ready ", fmt.Sprintf("(data format %d)", feature.DataFormat(feature.Latest)))
	for _, pid := range p.PIDs("redis") {
		syscall.Kill(pid, syscall.SIGKILL)
	}
	reconcile()
	p.AwaitStatus(6, " ready ", "cluster c restarted empty", "when it was last seen")
	testkit.Eventually(t, func() error {
		if out, _ := p.RunStatus(); strings.Contains(out, "does not answer") {
			return errors.New(out)
		}
		return nil
	})

	storedLoss := func() string {
		_, cluster := p.Call(http.MethodGet, "/v1/clusters/c", "")
		status, _ := cluster["status"].(map[string]any)
		loss, _ := status["data_loss"].(map[string]any)
		at, _ := loss["at"].(string)
		return at
	}
	var first string
	testkit.Eventually(t, testkit.Holds(func() bool { first = storedLoss(); return first != "" }))

	p.MustStop() // a restart of the agent alone keeps the report, and is no further loss
	p.StartReady()
	reconcile()
	p.AwaitStatus(6, " ready ", "cluster c restarted empty", "when it was last seen")
	if now := storedLoss(); now != first {
		t.Errorf("the loss at %s became one at %s", first, now)
	}

	// Losses are stored in whole seconds, so the next one needs a second of its own.
	testkit.Eventually(t, testkit.Holds(func() bool { return time.Now().UTC().Format(time.RFC3339) > first }))
	p.KillServers() // a reboot
	p.StartReady()
	testkit.Eventually(t, testkit.Holds(func() bool { return storedLoss() != first }))
	p.AwaitStatus(6, "cluster c restarted empty")
	checkAlerts(t, p.Metrics())
}

// checkAlerts checks that each alert has a runbook entry and uses metrics that exist.
func checkAlerts(t *testing.T, metrics string) {
	text, errRules := os.ReadFile(agenttest.RepoPath(t, "deploy/grafana/alerts.yaml"))
	runbook, errBook := os.ReadFile(agenttest.RepoPath(t, "docs/runbook.md"))
	var file struct {
		Groups []struct {
			Rules []struct{ Alert, Expr string }
		}
	}
	if err := errors.Join(errRules, errBook, yaml.Unmarshal(text, &file)); err != nil {
		t.Fatal(err)
	}
	metrics += "# TYPE framedb_tls_certificate_expires_seconds gauge\n# TYPE framedb_redis_tls_certificate_expires_seconds gauge" // only with TLS
	metrics += "\n# TYPE framedb_job_paused gauge\n"                                                                              // only while a job runs; see the package jobs
	metrics += "# TYPE framedb_bucket_damaged_objects gauge\n"                                                                    // only with a bucket; see the package buckets
	metrics += "# TYPE framedb_bucket_database_damaged gauge\n"                                                                   // likewise

	// This exists only after a partial loss; see internal/test/soak/clusters.
	metrics += "# TYPE framedb_cluster_partial_loss_timestamp_seconds gauge\n"

	// These exist only with a second disk.
	metrics += "# TYPE framedb_other_disk_free_bytes gauge\n# TYPE framedb_other_disk_size_bytes gauge\n"
	rules := file.Groups[0].Rules
	if n := strings.Count(string(runbook), "\n## FrameDB"); n != len(rules) {
		t.Errorf("%d runbook entries for %d alerts", n, len(rules))
	}
	for _, rule := range rules {
		if !strings.Contains(string(runbook), "\n## "+rule.Alert+"\n") {
			t.Errorf("%s has no runbook entry", rule.Alert)
		}
		for _, name := range regexp.MustCompile(`framedb_\w+`).FindAllString(rule.Expr, -1) {
			if !strings.Contains(metrics, "# TYPE "+name+" ") {
				t.Errorf("%s uses %s, which the agent does not export", rule.Alert, name)
			}
		}
	}
}
