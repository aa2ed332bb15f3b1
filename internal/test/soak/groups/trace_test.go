package groups

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// trace is a test that notes its steps. When it fails, it prints them before the reason, because a
// log that is cut keeps only its end.
type trace struct {
	*testing.T
	seed   uint64 // 0 outside a scenario
	began  time.Time
	steps  []string
	reason *string // shared with the deployment's test, which repeats it after the agents' logs
}

// newTrace returns the trace of a test that starts a deployment.
func newTrace(t *testing.T) *trace {
	tr := &trace{T: t, began: time.Now(), reason: new(string)}
	t.Cleanup(func() {
		if *tr.reason != "" {
			t.Logf("the reason of the failure: %s", *tr.reason)
		}
	})
	return tr
}

// ofScenario returns the trace of a scenario on the same deployment.
func (tr *trace) ofScenario(t *testing.T, seed uint64) *trace {
	own := &trace{T: t, seed: seed, began: time.Now(), reason: tr.reason}
	t.Cleanup(func() {
		if t.Failed() {
			own.printSteps()
		}
	})
	return own
}

func (tr *trace) note(step string) {
	tr.steps = append(tr.steps, fmt.Sprintf("%6.2f s  %s", time.Since(tr.began).Seconds(), step))
}

func (tr *trace) printSteps() {
	if len(tr.steps) > 0 {
		tr.Logf("scenario with seed %d:\n%s", tr.seed, strings.Join(tr.steps, "\n"))
		tr.steps = nil
	}
}

func (tr *trace) Fatal(args ...any) {
	tr.Helper()
	tr.Fatalf("%s", fmt.Sprint(args...))
}

func (tr *trace) Fatalf(format string, args ...any) {
	tr.Helper()
	tr.printSteps()

	reason := fmt.Sprintf(format, args...)
	if tr.seed != 0 {
		reason += fmt.Sprintf(" (scenario with seed %d)", tr.seed)
	}
	*tr.reason = tr.Name() + ": " + reason
	tr.T.Fatal(reason)
}
