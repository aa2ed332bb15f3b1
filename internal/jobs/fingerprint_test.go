package jobs_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/lib/jobwire"
)

func TestChangedFunction(t *testing.T) {
	runCases(t, map[string]func(*fixture){
		"IsNamedFirstAndCountsOnlyOthersResults": testMixedFunctions,
		"IsFoundInSavedAnswersButNotInFailures":  testFunctionOfSaved,
		"IsComparedByTheMethodThatBothHave":      testReleasedFingerprint,
		"IsRefusedIfMalformed": func(fx *fixture) {
			fx.connect("corpus/ask", asking("a b", "1")).refused("fingerprint", "METHOD:HASH")
			fx.connect("corpus/ask", asking("a", "1 2")).refused("function", "METHOD:HASH")
		},
	})
}

// asking returns the hello of a function that reads a prompt. Without a prompt, it is that of a released worker.
func asking(code, prompt string) jobwire.Hello {
	hello := jobwire.Hello{Folder: "docs/", Fingerprint: "python:" + code}
	if prompt != "" {
		hello.Function = &jobwire.Function{Fingerprint: "python2:" + code + prompt, Parts: map[string]string{"code": code, "PROMPT": prompt}}
	}
	return hello
}

// wantChange compares the warning in a worker's very first message, and finishes the job.
func (fx *fixture) wantChange(hello jobwire.Hello, want string) {
	fx.t.Helper()
	w := fx.connect("corpus/ask", hello)
	m, err := w.Receive()
	must(fx.t, err)

	var got string
	if m.Op == jobwire.OpChanged {
		got = fmt.Sprint(m.Kept, m.Mixture.Differences)
	}
	if got != want {
		fx.t.Errorf("got the change %q, want %q", got, want)
	}
	w.run()
}

func (fx *fixture) wantMixture(want string) {
	fx.t.Helper()
	_, got, _ := strings.Cut(string(fx.call(http.MethodGet, "/v1/jobs/corpus/ask/results", "")), `"mixture":`)
	if !strings.HasPrefix(got, want) || (got == "") != (want == "") {
		fx.t.Errorf("got the mixture %q, want %q", got, want)
	}
}

func testMixedFunctions(fx *fixture) {
	fx.putDocs("a")
	fx.wantChange(asking("f", "old"), "")
	fx.wantMixture("")

	fx.putDocs("b", "c")
	fx.wantChange(asking("f", "new"), "1 [PROMPT]")
	fx.wantChange(asking("f", "old"), "2 [PROMPT]")
	fx.wantMixture(`{"differences":["PROMPT"]}`)

	fx.postToAsk("redo", `{"keys": ["docs/a"]}`)
	fx.wantChange(asking("f", "new"), "")
	fx.wantMixture("")
}

func testFunctionOfSaved(fx *fixture) {
	onRows := func(hello jobwire.Hello) jobwire.Hello {
		hello.Rows = true
		return hello
	}

	fx.putDocs("a")
	fx.failAfterSave(onRows(asking("typo", "new")), failedLine)
	fx.failAfterSave(onRows(asking("f", "old")), answeredLine)
	fx.wantChange(onRows(asking("f", "new")), "1 [PROMPT]")
}

func testReleasedFingerprint(fx *fixture) {
	fx.putDocs("a")
	fx.wantChange(asking("f", ""), "")

	// This result names no function, like those of data format 9.
	fx.putDocs("b")
	fx.wantChange(docs, "")

	fx.putDocs("c")
	fx.wantChange(asking("f", "new"), "")
	fx.wantChange(asking("f", ""), "")
	fx.wantMixture("")

	fx.wantChange(asking("g", ""), "3 []")
	fx.wantChange(asking("g", "new"), "3 [code]")
}
