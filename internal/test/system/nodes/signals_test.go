package nodes

import (
	"syscall"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestSIGHUPDoesNotKillTheAgent(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t)
	if err := p.Signal(syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	p.AwaitStatus(0)
	p.MustStop() // fails if a signal ended the process
}
