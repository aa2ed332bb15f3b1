package agent

import (
	"context"
	"os"
	"syscall"
	"testing"
)

// commandEnv makes the child run Command, with its signal handling, instead of Run.
const commandEnv = "FRAMEDB_TEST_COMMAND"

func commandChild(ctx context.Context) int {
	cmd := Command()
	cmd.SetArgs(os.Args[1:])
	if cmd.ExecuteContext(ctx) != nil {
		return 1
	}
	return 0
}

func TestSIGHUPDoesNotKillTheAgent(t *testing.T) {
	t.Parallel()
	p := newProc(t)
	p.env = []string{commandEnv + "=1"}
	p.start()
	eventually(t, func() error { return containsAll(p.log.String(), "msg=ready") })
	if err := p.cmd.Process.Signal(syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	p.awaitStatus(0)
	p.term() // fails if a signal ended the process
}
