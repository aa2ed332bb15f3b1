package health

import (
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
)

func TestStorageSizeIsParsed(t *testing.T) {
	for size, want := range map[string]float64{"7": 7, "2k": 2000, "2Ki": 2048, "3M": 3e6, "10Gi": 10 << 30, "1Pi": 1 << 50} {
		if got := bytesOf(size); got != want {
			t.Errorf("%s: %v, want %v", size, got, want)
		}
	}
}

func TestFullDiskFindingDescribesOnlyTheFullNode(t *testing.T) {
	monitor := SpaceMonitor{Node: "a", LimitOn: func(string) DiskLimit {
		return func() (int64, string) { return 0, "lower the setting" }
	}}
	p := &wire.PersistentInstance{ID: "rows"}

	own := monitor.fullDiskFinding(p, "a", "/data/a")
	if own.Command != "df -h /data/a" || own.Remedy != "Lower the setting." {
		t.Errorf("got %+v for its own disk, want this node's path and remedy", own)
	}

	other := monitor.fullDiskFinding(p, "b", "/data/a")
	if other.Command != "" || !strings.Contains(other.Remedy, "node b") {
		t.Errorf("got %+v for another disk, want a remedy for node b without a path", other)
	}
}
