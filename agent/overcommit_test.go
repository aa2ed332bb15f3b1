package agent

import (
	"strings"
	"testing"

	"github.com/framedb/framedb/agent/health"
)

// usingDriver is a driver whose servers use so many bytes.
type usingDriver struct {
	namedDriver
	used int64
}

func (d usingDriver) ResidentMemory() (int64, error) { return d.used, nil }

func TestOvercommitWarnsWhenTheUseNearsTheNodesMemory(t *testing.T) {
	t.Parallel()
	a := newOwner(t, 16<<30, "noeviction")

	a.driver = usingDriver{used: 12 << 30}
	if got := health.OvercommitFindings(a.store.View(), a.node, a.driver); len(got) > 0 {
		t.Errorf("got %+v, want no finding", got)
	}

	a.driver = usingDriver{used: 13 << 30}
	const want = "use 13312 MiB of its 16384 MiB"
	if got := health.OvercommitFindings(a.store.View(), a.node, a.driver); len(got) != 1 || got[0].Notice || !strings.Contains(got[0].What, want) {
		t.Errorf("got %+v, want a warning with %q", got, want)
	}
}
