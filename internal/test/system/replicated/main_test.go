//go:build replicated

package replicated

import (
	"testing"

	"github.com/framedb/framedb/agent"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestMain(m *testing.M) {
	agenttest.RunCommand(agent.Version(), agent.AddCommands)
	testkit.RunAndCheckLeaks(m)
}
