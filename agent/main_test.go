package agent

import (
	"context"
	"os"
	"testing"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/internal/commands"
	"github.com/framedb/framedb/internal/testkit/agenttest"
)

func TestMain(m *testing.M) {
	if kind := os.Getenv(programEnv); kind != "" {
		os.Exit(programChild(context.Background(), kind))
	}
	agenttest.RunCommand(Version(), func(root *cobra.Command) {
		AddCommands(root)
		removeForwardCommand(root)
		if os.Getenv(panicEnv) != "" {
			root.ResetCommands()
			root.AddCommand(commands.Agent(runWithPanics))
		}
	})
	os.Exit(m.Run())
}
