package agent

import (
	"os"
	"regexp"
	"slices"
	"testing"
)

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

func TestDashboardDrawsEachMetricOfTheAlerts(t *testing.T) {
	metricsOf := func(file string) []string {
		text, err := os.ReadFile("../deploy/grafana/" + file)
		if err != nil {
			t.Fatal(err)
		}
		return regexp.MustCompile(`framedb_[a-z0-9_]+`).FindAllString(string(text), -1)
	}

	drawn := metricsOf("framedb.json")
	for _, metric := range metricsOf("alerts.yaml") {
		if !slices.Contains(drawn, metric) {
			t.Errorf("got no graph of %s, want one", metric)
		}
	}
}
