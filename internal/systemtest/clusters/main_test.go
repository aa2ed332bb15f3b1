package clusters

import (
	"context"
	"os"
	"slices"
	"testing"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent"
	"github.com/framedb/framedb/internal/testkit/agenttest"
	"github.com/framedb/framedb/internal/testkit/leaktest"
)

func TestMain(m *testing.M) {
	if kind := os.Getenv(programEnv); kind != "" {
		os.Exit(programChild(context.Background(), kind))
	}
	agenttest.RunCommand(agent.Version(), func(root *cobra.Command) {
		agent.AddCommands(root)
		removeForwardCommand(root)
	})
	leaktest.Main(m)
}

// withoutForwarders makes an agent give its clusters no stable addresses, like one that is embedded
// in another program.
const withoutForwarders = "FRAMEDB_TEST_FORWARDERS=off"

// removeForwardCommand applies withoutForwarders in the agent's process.
func removeForwardCommand(root *cobra.Command) {
	if forward, _, err := root.Find([]string{"forward"}); err == nil && slices.Contains(os.Environ(), withoutForwarders) {
		root.RemoveCommand(forward)
	}
}
