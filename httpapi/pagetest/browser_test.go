package pagetest

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"
)

// waitTimeout limits each wait. A passing run stays far below it.
const waitTimeout = 3 * time.Minute

// browser is a tab of Chromium. It shares no cookies, storage or connections with other tabs.
type browser struct {
	t        testing.TB
	chromium *chromium
	session  string
	// expectsProblems keeps the browser's errors from failing the test.
	expectsProblems bool

	mu       sync.Mutex
	problems []string // guarded by mu: errors that the browser reported
}

// open opens a tab of this size. With flags, it gets a Chromium of its own. It ends with the test, which fails if the
// browser reported a script error, a malformed request or a violation of the Content-Security-Policy.
func open(t testing.TB, width, height int, flags ...string) *browser {
	t.Helper()
	b := &browser{t: t, chromium: chromiumWith(t, flags)}

	var created struct{ BrowserContextID string }
	b.call("Target.createBrowserContext", nil, &created)
	t.Cleanup(func() {
		problems := b.takeProblems()
		b.chromium.listen(b.session, nil)
		if err := b.chromium.call("", "Target.disposeBrowserContext", map[string]any{"browserContextId": created.BrowserContextID}, nil); err != nil {
			t.Errorf("closing the tab: %v", err)
		}
		if len(problems) > 0 && !b.expectsProblems {
			t.Errorf("the browser reports:\n%s", strings.Join(problems, "\n"))
		}
	})

	b.attach(created.BrowserContextID, width, height)
	return b
}

func (b *browser) attach(contextID string, width, height int) {
	b.t.Helper()
	var target struct{ TargetID string }
	b.call("Target.createTarget", map[string]any{"url": "about:blank", "browserContextId": contextID}, &target)
	var attached struct{ SessionID string }
	b.call("Target.attachToTarget", map[string]any{"targetId": target.TargetID, "flatten": true}, &attached)
	b.session = attached.SessionID
	b.chromium.listen(b.session, b.recordEvent)

	for _, domain := range []string{"Runtime", "Log", "Page"} {
		b.call(domain+".enable", nil, nil)
	}
	b.call("Emulation.setFocusEmulationEnabled", map[string]any{"enabled": true}, nil) // the page does not poll in a hidden tab
	b.call("Emulation.setDeviceMetricsOverride", map[string]any{"width": width, "height": height, "deviceScaleFactor": 1, "mobile": width < 600}, nil)
}

// call asks the browser and decodes the answer into result, if there is one.
func (b *browser) call(method string, params, result any) {
	b.t.Helper()
	if err := b.try(method, params, result); err != nil {
		b.t.Fatalf("%s: %v", method, err)
	}
}

func (b *browser) try(method string, params, result any) error {
	return b.chromium.call(b.session, method, params, result)
}

// malformed matches the log entry of a request that is wrong in itself. Chromium logs every other
// failed request too, but a busy agent may cause those at any time, and the page has to cope with them.
var malformed = regexp.MustCompile(`status of (400|405|415|422)\b`)

// recordEvent records the events that report errors.
func (b *browser) recordEvent(m message) {
	var p struct {
		Type  string
		Args  []struct{ Value, Description any }
		Entry struct{ Source, Level, Text, URL string }

		ExceptionDetails struct {
			Text      string
			Exception struct{ Description string }
		}
	}
	json.Unmarshal(m.Params, &p) // events of other kinds have other fields
	switch {
	case m.Method == "Runtime.exceptionThrown":
		b.addProblem(p.ExceptionDetails.Text + " " + p.ExceptionDetails.Exception.Description)
	case m.Method == "Runtime.consoleAPICalled" && p.Type == "error":
		b.addProblem(fmt.Sprint("console.error: ", p.Args))
	case m.Method == "Log.entryAdded" && p.Entry.Level == "error" && (p.Entry.Source != "network" || malformed.MatchString(p.Entry.Text)):
		b.addProblem(strings.Join([]string{p.Entry.Source, p.Entry.Text, p.Entry.URL}, " "))
	}
}

func (b *browser) addProblem(problem string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.problems = append(b.problems, problem)
}

// takeProblems returns the errors so far, and forgets them.
func (b *browser) takeProblems() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	all := b.problems
	b.problems = nil
	return all
}
