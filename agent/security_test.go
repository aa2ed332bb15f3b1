package agent

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/framedb/framedb/agent/internal/config"
	"github.com/framedb/framedb/internal/testkit/agenttest"
)

func TestTokensFileThatWasReplacedBehindItsMountIsReported(t *testing.T) {
	file, err := os.CreateTemp(t.TempDir(), "tokens")
	agenttest.Must(t, err)
	defer file.Close()

	// Like a mount, this path leads to the file whatever becomes of its name.
	a := securityCheck{cfg: &config.Config{APITokensFile: fmt.Sprint("/proc/self/fd/", file.Fd())}}
	if got := a.securityFindings(); len(got) > 0 {
		t.Errorf("got %+v, want no finding", got)
	}

	agenttest.Must(t, os.Remove(file.Name()))
	if got := a.securityFindings(); len(got) != 1 || !strings.Contains(got[0].What, "still valid") {
		t.Errorf("got %+v, want a finding about the former tokens", got)
	}
}
