package cli

import (
	"testing"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/clitest"
	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/agent/cli/sources"
	"github.com/framedb/framedb/internal/test/testkit"
)

func TestMain(m *testing.M) { testkit.RunAndCheckLeaks(m) }

func newFakeAPI(t *testing.T) *clitest.API {
	return clitest.NewAPI(t, func(a *command.App, root *cobra.Command) {
		sources.AddCommands(a, root)
		AddCommands(a, root)
	})
}
