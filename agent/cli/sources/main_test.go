package sources

import (
	"testing"

	"github.com/framedb/framedb/agent/cli/clitest"
	"github.com/framedb/framedb/internal/test/testkit"
)

func TestMain(m *testing.M) { testkit.RunAndCheckLeaks(m) }

func newFakeAPI(t *testing.T) *clitest.API { return clitest.NewAPI(t, AddCommands) }
