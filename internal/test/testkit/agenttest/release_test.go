package agenttest

import (
	"cmp"
	"os/exec"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
)

// `make test-wide` runs this test first, so that the builds use the time in which Kubernetes waits.
func TestReleasesAreBuilt(t *testing.T) {
	testkit.Wide(t)

	for format := 1; format <= LatestFormat; format++ {
		_, binary := ReleaseOf(t, format)
		out, err := exec.Command(binary, "--help").CombinedOutput()
		if err := cmp.Or(err, ContainsAll(string(out), "agent")); err != nil {
			t.Errorf("the command of data format %d: %v", format, err)
		}
	}
}
