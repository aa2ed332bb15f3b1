package clusters

import (
	"testing"

	"github.com/framedb/framedb/agent/cli/internal/clitest"
	"github.com/framedb/framedb/internal/testkit/leaktest"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

func newFakeAPI(t *testing.T) *clitest.API { return clitest.NewAPI(t, AddCommands) }
