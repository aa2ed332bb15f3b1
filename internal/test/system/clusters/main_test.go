package clusters

import (
	"context"
	"os"
	"slices"
	"testing"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestMain(m *testing.M) {
	if kind := os.Getenv(programEnv); kind != "" {
		os.Exit(programChild(context.Background(), kind))
	}
	agenttest.RunCommand(agent.Version(), func(root *cobra.Command) {
		agent.AddCommands(root)
		removeForwardCommand(root)
	})
	testkit.RunAndCheckLeaks(m)
}

// withoutForwarders makes an agent give its clusters no stable addresses, like one that is embedded
// in another program.
const withoutForwarders = "FRAMEDB_TEST_FORWARDERS=off"

// startWithoutForwarders returns a single agent with that setting.
func startWithoutForwarders(t *testing.T) *agenttest.Agent {
	t.Helper()
	p := agenttest.New(t, withoutForwarders)
	p.Binary = os.Args[0] // only this binary has removeForwardCommand
	p.StartReady()
	return p
}

// removeForwardCommand applies withoutForwarders in the agent's process.
func removeForwardCommand(root *cobra.Command) {
	if forward, _, err := root.Find([]string{"forward"}); err == nil && slices.Contains(os.Environ(), withoutForwarders) {
		root.RemoveCommand(forward)
	}
}
