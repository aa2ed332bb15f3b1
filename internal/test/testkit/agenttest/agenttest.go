// Package agenttest is the fixture of all tests that run agents as processes, which they can stop,
// kill and upgrade. The test binary itself acts as the framedb command, so that the race detector
// covers the agents.
//
// [Start] gives a single agent, and [NewDeployment] several. A [Lab] puts them into network
// namespaces, and a [Pipeline] adds a cluster and a source to one.
//
// A method that returns an error may be called from any goroutine. The others fail the test that
// has created the agent.
package agenttest

import (
	"context"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/redis/go-redis/v9/logging"
	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli"
)

// RunCommand runs the framedb command and exits, if the first argument is not a flag of the
// test binary. Call it first in TestMain, with agent.Version() and agent.AddCommands. They are
// parameters so that the tests of package agent can import this package.
func RunCommand(version string, addCommands func(root *cobra.Command)) {
	logging.Disable()
	isTransfer := strings.HasPrefix(filepath.Base(os.Args[0]), "wsrep_sst_") // MariaDB gives it only flags
	if !isTransfer && (len(os.Args) < 2 || strings.HasPrefix(os.Args[1], "-")) {
		return
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	root := cli.NewRoot(version)
	addCommands(root)
	code := cli.Execute(ctx, root)
	stop()
	os.Exit(code)
}

// Binary returns the framedb command under test: FRAMEDB_TEST_BINARY, or else the test binary.
func Binary() string {
	if given := os.Getenv("FRAMEDB_TEST_BINARY"); given != "" {
		return given
	}
	self, _ := os.Executable()
	return self
}

// Environ returns the environment for a framedb command, without the user's settings.
func Environ() []string {
	env := slices.DeleteFunc(os.Environ(), func(entry string) bool { return strings.HasPrefix(entry, "FRAMEDB_") })
	return append(env, "GORACE=halt_on_error=1 atexit_sleep_ms=0 "+os.Getenv("GORACE")) // the last value of a name counts
}
