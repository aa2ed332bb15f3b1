package upgrades

import (
	"testing"

	"github.com/framedb/framedb/agent"
	"github.com/framedb/framedb/internal/testkit/agenttest"
	"github.com/framedb/framedb/internal/testkit/leaktest"
)

func TestMain(m *testing.M) {
	agenttest.RunCommand(agent.Version(), agent.AddCommands)
	leaktest.Main(m)
}
