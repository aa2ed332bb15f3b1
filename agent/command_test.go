package agent

import (
	"syscall"
	"testing"
)

func TestSIGHUPDoesNotKillTheAgent(t *testing.T) {
	t.Parallel()
	p := newProc(t)
	p.startReady()
	if err := p.process.Signal(syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	p.awaitStatus(0)
	p.term() // fails if a signal ended the process
}
