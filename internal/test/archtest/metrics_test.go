//go:build !race

package archtest

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
)

const metricsPage = "../../../docs/reference/metrics.md"

const metricsIntroduction = "# Metrics\n\n" +
	"This page is generated from the source code; `make docs` updates it. [Monitoring](../operations/monitoring.md) shows how to collect the metrics.\n\n" +
	"A metric may be absent until it has a value. Each agent also exports the usual `go_*` and `process_*` metrics.\n\n" +
	"In the metrics of instances, `api` is `rest` or `s3`, and `kind` is `memory` or `storage`. A member counts under its cluster's name, and an unknown ID under `(unknown)`. " +
	"`fault` is `server` for 429, a 5xx other than 501, and a download that the agent breaks off. " +
	"The bytes omit direct connections, files that a program opens on the bucket's node, and the agent's own reads and writes.\n\n" +
	"A cluster's used bytes include the replication backlog, and a deleted large object for a minute. On TiKV, puts can be refused well below the limit. " +
	"The owner measures a cluster about every 5 s and a persistent instance every 10 s, so a scrape sends no query.\n"

// metricSections lists the page's sections, with the prefixes of their metrics after "framedb_".
// The first section has all other metrics.
var metricSections = []struct {
	title    string
	prefixes []string
}{
	{"The agent", nil},
	{"Raft and gossip", []string{"raft_", "gossip_", "agents_"}},
	{"Traffic and size of each instance", []string{"instance_"}},
	{"Clusters", []string{"cluster", "redis_", "routing_"}},
	{"Persistent instances and backups", []string{"storage_", "bucket_", "object_", "backup_"}},
	{"Reference counts", []string{"refcount_"}},
	{"Ingestion and cameras", []string{"ingest_"}},
	{"Shared memory", []string{"shared_memory_"}},
	{"Consumer groups", []string{"group_", "consumer"}},
	{"Recordings", []string{"recording_"}},
	{"Jobs", []string{"job_"}},
}

func sectionOf(m metric) int {
	hasPrefix := func(prefix string) bool { return strings.HasPrefix(m.name, "framedb_"+prefix) }
	for i, section := range metricSections {
		if slices.ContainsFunc(section.prefixes, hasPrefix) {
			return i
		}
	}
	return 0
}

func TestMetricReferenceMatchesSource(t *testing.T) {
	t.Parallel()
	rows := make([]string, len(metricSections))
	for _, m := range declaredMetrics(t) {
		rows[sectionOf(m)] += fmt.Sprintf("| `%s` | %s | %s | %s |\n", m.name, m.kind, strings.Join(m.labels, ", "), m.help)
	}

	page := metricsIntroduction
	for i, section := range metricSections {
		page += "\n## " + section.title + "\n\n| Metric | Type | Labels | Meaning |\n|---|---|---|---|\n" + rows[i]
	}
	testkit.CheckGolden(t, metricsPage, page)
}

func TestMonitoringUsesOnlyKnownMetrics(t *testing.T) {
	t.Parallel()
	reference := readPage(t, metricsPage)
	series := regexp.MustCompile(`(framedb_\w+?)(_bucket|_sum|_count)?\b`)

	for _, file := range []string{"docs/operations/monitoring.md", "deploy/grafana/alerts.yaml", "deploy/grafana/framedb.json"} {
		for _, match := range series.FindAllStringSubmatch(readPage(t, "../../../"+file), -1) {
			isLabel := match[1] == "framedb_id"
			if !isLabel && !strings.Contains(reference, "`"+match[1]+"`") {
				t.Errorf("%s: got %s, want a metric of the reference", file, match[0])
			}
		}
	}
}
