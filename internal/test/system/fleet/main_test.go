package fleet

import (
	"log"
	"testing"

	"github.com/framedb/framedb/agent"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/clocktest"
)

func TestMain(m *testing.M) {
	if err := clocktest.Follow(); err != nil {
		log.Fatal(err)
	}

	agenttest.RunCommand(agent.Version(), agent.AddCommands)
	testkit.RunAndCheckLeaks(m)
}
