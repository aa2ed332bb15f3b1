package storage

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/s3test"
)

// resultsPerFolder is the unit of BenchmarkBackup's sizes. All folders have the same results.
const resultsPerFolder = 10_000

// procField returns a number in a file of a process, by its index after a marker.
func procField(b *testing.B, pid int, file, marker string, index int) float64 {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, file))
	agenttest.Must(b, err)

	_, rest, _ := strings.Cut(string(text), marker)
	n, err := strconv.ParseFloat(strings.Fields(rest)[index], 64)
	agenttest.Must(b, err)
	return n
}

// cpuSeconds adds up the agent and its databases.
func cpuSeconds(b *testing.B, a *agenttest.Agent) (seconds float64) {
	const userTime, systemTime, ticksPerSecond = 11, 12, 100

	for _, pid := range append(a.PIDs("mariadb"), a.PID()) {
		seconds += (procField(b, pid, "stat", ") ", userTime) + procField(b, pid, "stat", ") ", systemTime)) / ticksPerSecond
	}
	return seconds
}

// BenchmarkBackup backs small results up from MariaDB to S3, and restores them. Give it -benchtime 1x -timeout 0.
func BenchmarkBackup(b *testing.B) {
	files := b.TempDir()
	for i := range resultsPerFolder {
		result := fmt.Sprintf(`{"n": %d, "text": %q}`, i, strings.Repeat("word ", 40))
		agenttest.Must(b, os.WriteFile(filepath.Join(files, fmt.Sprintf("%06d.json", i)), []byte(result), 0o600))
	}

	_, released := agenttest.ReleaseOf(b, 7) // its backups have no packs
	b.Run("format7/10000", func(b *testing.B) { measureBackup(b, released, files, 1) })
	b.Run("current/10000", func(b *testing.B) { measureBackup(b, agenttest.Binary(), files, 1) })
	b.Run("format7/200000", func(b *testing.B) { measureBackup(b, released, files, 20) })
	b.Run("current/200000", func(b *testing.B) { measureBackup(b, agenttest.Binary(), files, 20) })
	b.Run("current/2000000", func(b *testing.B) { measureBackup(b, agenttest.Binary(), files, 200) })
}

func measureBackup(b *testing.B, binary, files string, folders int) {
	s3 := s3test.Start(b)
	s3.MakeBucket("backups")
	proxy := s3.Proxy()
	var requests atomic.Int64
	proxy.Fail(func(http.ResponseWriter, *http.Request) bool {
		requests.Add(1)
		return false
	})

	a := agenttest.New(b, "FRAMEDB_CONFIG="+agenttest.File(b, fmt.Sprintf(
		"backup_targets:\n- {name: s3, endpoint: '%s', bucket: backups, access_key_file: %s, secret_key_file: %s, insecure: true}\n",
		proxy.Endpoint, s3.AccessKeyFile, s3.SecretKeyFile)))
	a.Binary = binary
	a.StartReady()
	a.Framedb("bucket create corpus", 0)
	a.Framedb("bucket create restored", 0)
	for i := range folders {
		a.Framedb(fmt.Sprintf("object put corpus/results/job%d/ %s", i, files), 0)
	}

	for _, step := range [][2]string{{"backup", "backup create corpus --name one"}, {"restore", "backup restore corpus one --to restored"}} {
		const resetPeak = "5"
		agenttest.Must(b, os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", a.PID()), []byte(resetPeak), 0o600))
		requests.Store(0)
		before := cpuSeconds(b, a)

		a.Framedb(step[1], 0, strconv.Itoa(folders*resultsPerFolder))
		b.ReportMetric(cpuSeconds(b, a)-before, step[0]+"-cpu-s")
		b.ReportMetric(float64(requests.Load()), step[0]+"-requests")
		b.ReportMetric(procField(b, a.PID(), "status", "VmHWM:", 0)/1024, step[0]+"-peak-MiB")
	}
}
