package agent

import (
	"os"
	"testing"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/local"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestMain(m *testing.M) {
	agenttest.RunCommand(Version(), func(root *cobra.Command) {
		if os.Getenv(panicEnv) == "" {
			AddCommands(root)
		} else {
			root.AddCommand(local.Agent(runWithPanics, Version()))
		}
	})
	os.Exit(m.Run())
}
