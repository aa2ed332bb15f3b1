package agent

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

	"github.com/goccy/go-yaml"

	"github.com/framedb/framedb/internal/feature"
	"github.com/framedb/framedb/internal/testkit/polltest"
)

func TestLostFramesAreReportedAndAlerted(t *testing.T) {
	t.Parallel()
	p := newProc(t)
	reconcile := func() { p.call(http.MethodPost, "/v1/clusters/c/sync", "") }
	p.startReady()
	p.change(http.MethodPost, "/v1/clusters", `{"name": "c", "node_tag": "node-1", "replicas": 1, "quorum": 1}`)
	p.awaitStatus(0, " ready ", fmt.Sprintf("(data format %d)", feature.DataFormat(feature.Latest)))
	for _, pid := range p.redisPIDs() {
		syscall.Kill(pid, syscall.SIGKILL)
	}
	reconcile()
	p.awaitStatus(6, " ready ", "cluster c restarted empty", "when it was last seen")
	eventually(t, func() error {
		if out, _ := p.runStatus(); strings.Contains(out, "does not answer") {
			return errors.New(out)
		}
		return nil
	})

	storedLoss := func() string {
		_, cluster := p.call(http.MethodGet, "/v1/clusters/c", "")
		status, _ := cluster["status"].(map[string]any)
		loss, _ := status["data_loss"].(map[string]any)
		at, _ := loss["at"].(string)
		return at
	}
	var first string
	eventually(t, polltest.Holds(func() bool { first = storedLoss(); return first != "" }))

	p.term() // a restart of the agent alone keeps the report, and is no further loss
	p.startReady()
	reconcile()
	p.awaitStatus(6, " ready ", "cluster c restarted empty", "when it was last seen")
	if now := storedLoss(); now != first {
		t.Errorf("the loss at %s became one at %s", first, now)
	}

	// Losses are stored in whole seconds, so the next one needs a second of its own.
	eventually(t, polltest.Holds(func() bool { return time.Now().UTC().Format(time.RFC3339) > first }))
	p.kill() // a reboot
	p.stopRedis()
	p.startReady()
	eventually(t, polltest.Holds(func() bool { return storedLoss() != first }))
	p.awaitStatus(6, "cluster c restarted empty")
	checkAlerts(t, p.metrics())
}

// The PodMonitors' jobs are named <namespace>/<name>.
func TestAgentDownAlertIgnoresRedisExporters(t *testing.T) {
	text, err := os.ReadFile("../deploy/grafana/alerts.yaml")
	selector := regexp.MustCompile(`up\{job=~"(.*?)", job!~"(.*?)"\} == 0`).FindStringSubmatch(string(text))
	if selector == nil {
		t.Fatalf("the alert's selector is missing: %v", err)
	}
	matches := func(pattern, job string) bool { return regexp.MustCompile("^(?:" + pattern + ")$").MatchString(job) }
	for job, want := range map[string]bool{"framedb": true, "framedb/framedb-agent": true, "framedb/framedb-redis": false, "node": false} {
		if got := matches(selector[1], job) && !matches(selector[2], job); got != want {
			t.Errorf("job %s is selected: %v", job, got)
		}
	}
}

// checkAlerts checks that each alert has a runbook entry and uses metrics that exist.
func checkAlerts(t *testing.T, metrics string) {
	text, errRules := os.ReadFile("../deploy/grafana/alerts.yaml")
	runbook, errBook := os.ReadFile("../docs/runbook.md")
	var file struct {
		Groups []struct {
			Rules []struct{ Alert, Expr string }
		}
	}
	if err := errors.Join(errRules, errBook, yaml.Unmarshal(text, &file)); err != nil {
		t.Fatal(err)
	}
	metrics += "# TYPE framedb_tls_certificate_expires_seconds gauge\n# TYPE framedb_redis_tls_certificate_expires_seconds gauge" // only with TLS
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
