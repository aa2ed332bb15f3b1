package agent

import (
	"math"
	"strings"
	"testing"

	"github.com/framedb/framedb/actors/ingest"
	"github.com/framedb/framedb/agent/internal/config"
)

func TestPodDatabasesFitTheMemoryLimit(t *testing.T) {
	const shared = config.DefaultSharedMemory
	for _, c := range []struct {
		name   string
		limits memory
		shared int64
		want   int
	}{
		{"the limit of data format 6", memory{1024 * mib, 640 * mib}, shared, 0},
		{"the default", memory{2048 * mib, 640 * mib}, shared, 2},
		{"the default with less shared memory", memory{2048 * mib, 640 * mib}, 192 * mib, 4},
		{"production", memory{3072 * mib, 1280 * mib}, shared, 3},
		{"a heap above the limit", memory{512 * mib, 1280 * mib}, shared, 0},
		{"no GOMEMLIMIT", memory{4096 * mib, math.MaxInt64}, shared, 3},
		{"no limit", memory{math.MaxInt64, 640 * mib}, shared, math.MaxInt},
	} {
		if got := databasesThatFit(c.limits, c.shared, ingest.DefaultMemoryBytes); got != c.want {
			t.Errorf("%s: got %d, want %d", c.name, got, c.want)
		}
	}
}

func TestPodDatabasesNeedAnImageWithMariaDB(t *testing.T) {
	if err := (&podDatabases{room: 1}).check("n1", 0); err == nil || !strings.Contains(err.Error(), "deploy/Dockerfile") {
		t.Errorf("got %v, want it to name an image that has MariaDB", err)
	}
}
