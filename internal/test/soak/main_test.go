package soak

import (
	"flag"
	"fmt"
	"os"
	"sync"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/framedb/framedb/agent"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// soakEnv sets how long TestSystemSurvivesRandomFaults runs, such as "1h"; see `make soak`.
const soakEnv = "FRAMEDB_TEST_SOAK"

// Parameters of the short run in the regular test suite.
const (
	minSteps = 5_000
	minKills = 8 // of the agent
	workers  = 4
)

func TestMain(m *testing.M) {
	agenttest.RunCommand(agent.Version(), agent.AddCommands)
	// Command-line flags override these defaults. Shrinking is of little use, because failures
	// depend on timing.
	for name, value := range map[string]string{"rapid.checks": "2", "rapid.shrinktime": "1s", "rapid.nofailfile": "true"} {
		if err := flag.Set(name, value); err != nil {
			panic(err)
		}
	}
	testkit.RunAndCheckLeaks(m)
}

// TestSystemSurvivesRandomFaults runs random client operations and compares the stored data with the
// acknowledged results. Meanwhile it kills the agent, Redis and clients, replaces,
// restarts and fills the master. Use -rapid.seed to repeat the
// plan of a failed run.
func TestSystemSurvivesRandomFaults(t *testing.T) {
	fx := newFixture(t)
	m := &machine{fixture: fx}
	if text := os.Getenv(soakEnv); text != "" {
		m.soak(t, text)
		return
	}
	for fx.stats.steps.Load() < minSteps || fx.stats.agents.Load() < minKills || len(m.missingFaults()) > 0 {
		rapid.Check(t, m.check)
	}
	t.Log(&fx.stats)
}

// soak runs for the duration given in text and reports progress every minute.
func (m *machine) soak(t *testing.T, text string) {
	long, err := time.ParseDuration(text)
	if err != nil {
		t.Fatalf("%s: %v", soakEnv, err)
	}
	start := time.Now()
	report := func() {
		violations := 0
		if t.Failed() {
			violations = 1 // the run stops at the first violation
		}
		fmt.Printf("%v: %s; %d violations\n", time.Since(start).Round(time.Second), &m.fixture.stats, violations)
	}
	ticker := time.NewTicker(time.Minute)
	ended := make(chan struct{})
	var reporter sync.WaitGroup
	reporter.Go(func() {
		for {
			select {
			case <-ticker.C:
				report()
			case <-ended:
				return
			}
		}
	})
	defer report()
	defer reporter.Wait()
	defer close(ended)
	for time.Since(start) < long {
		rapid.Check(t, func(rt *rapid.T) {
			if time.Since(start) < long {
				m.check(rt)
			}
		})
	}
}
