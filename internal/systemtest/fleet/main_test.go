package fleet

import (
	"log"
	"testing"

	"github.com/framedb/framedb/agent"
	"github.com/framedb/framedb/internal/testkit/agenttest"
	"github.com/framedb/framedb/internal/testkit/clocktest"
	"github.com/framedb/framedb/internal/testkit/leaktest"
)

func TestMain(m *testing.M) {
	if err := clocktest.Follow(); err != nil {
		log.Fatal(err)
	}

	agenttest.RunCommand(agent.Version(), agent.AddCommands)
	leaktest.Main(m)
}
