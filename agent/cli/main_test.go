package cli

import (
	"context"
	"os"
	"testing"

	"github.com/framedb/framedb/agent/cli/clitest"
	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/internal/test/testkit"
)

// envAsCommand makes the test binary act as the command line.
const envAsCommand = "FRAMEDB_TEST_AS_COMMAND"

func TestMain(m *testing.M) {
	if os.Getenv(envAsCommand) != "" {
		os.Exit(Execute(context.Background(), newRoot(&command.App{Program: "framedb", Terminal: command.IsTerminal}, "v1")))
	}
	testkit.RunAndCheckLeaks(m)
}

func newFakeAPI(t *testing.T) *clitest.API { return clitest.NewAPI(t, addCommands) }
