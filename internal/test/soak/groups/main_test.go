package groups

import (
	"fmt"
	"os"
	"strconv"
	"testing"

	"github.com/framedb/framedb/agent"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestMain(m *testing.M) {
	agenttest.RunCommand(agent.Version(), agent.AddCommands)
	testkit.RunAndCheckLeaks(m)
}

// TestGroupsDeliverOrCount runs one random scenario for each fault, and repeats that under make soak.
func TestGroupsDeliverOrCount(t *testing.T) {
	t.Parallel()
	runScenarios(t, newDeployment(t, tokenSettings(t)...), faults)
}

func runScenarios(t *testing.T, d *deployment, faults []fault) {
	seeds, scenarios := testkit.Random(t), 0
	testkit.Repeat(t, func(t *testing.T) {
		for _, f := range faults {
			scenarios++
			seed := seeds.Uint64() // also for the scenarios that -run leaves out
			ok := t.Run(f.name, func(t *testing.T) {
				s := newScenario(t, d, scenarioSeed(t, seed), fmt.Sprintf("s%d-", scenarios))
				s.startChain()
				s.run(50, plainWrites, oddWrites, plainConsumerSteps, consumerChanges, configChanges, chainSteps, chainChanges, redeploys)
				f.run(s)
				s.check()
				s.run(25, plainWrites, oddWrites, plainConsumerSteps, consumerChanges, configChanges, chainSteps, chainChanges, redeploys)
				s.finish()
			})
			if !ok {
				return // the deployment may be in the middle of a fault
			}
		}
	})
}

// scenarioSeed returns FRAMEDB_TEST_SCENARIO if that is set, so that a failed scenario can be repeated alone.
func scenarioSeed(t *testing.T, drawn uint64) uint64 {
	given := os.Getenv("FRAMEDB_TEST_SCENARIO")
	if given == "" {
		return drawn
	}

	seed, err := strconv.ParseUint(given, 10, 64)
	if err != nil {
		t.Fatalf("FRAMEDB_TEST_SCENARIO: %v", err)
	}
	return seed
}
