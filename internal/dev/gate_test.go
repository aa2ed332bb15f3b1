package dev_test

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
)

// wantOutput runs a command, and checks whether it fails and that its output matches each pattern.
func wantOutput(t *testing.T, cmd *exec.Cmd, fails bool, patterns ...string) {
	t.Helper()
	if _, err := os.ReadDir("."); err != nil { // so go test's cache notices a changed script
		t.Fatal(err)
	}
	out, err := cmd.CombinedOutput()
	if (err != nil) != fails {
		t.Errorf("got %v and\n%s", err, out)
	}
	for _, pattern := range patterns {
		if !regexp.MustCompile("(?s)" + pattern).Match(out) {
			t.Errorf("the output lacks %q:\n%s", pattern, out)
		}
	}
}

func TestSummaryShowsFailuresAndTimes(t *testing.T) {
	testkit.Slow(t)
	test := func(body string) *fstest.MapFile {
		return &fstest.MapFile{Data: []byte("package p\nimport \"testing\"\nfunc TestIt(t *testing.T) {" + body + "}\n")}
	}
	dir := t.TempDir()
	if err := os.CopyFS(dir, fstest.MapFS{
		"go.mod":            {Data: []byte("module m\n")},
		"good/p_test.go":    test(`t.Log("quiet")`),
		"bad/p_test.go":     test(`t.Error("wrong bytes")`),
		"crashed/p_test.go": test(`go panic("in a goroutine"); select {}`),
		"broken/p_test.go":  test(`missing()`),
	}); err != nil {
		t.Fatal(err)
	}
	summary := func(args string) *exec.Cmd {
		return exec.Command("sh", "-c", `go -C "$0" test -json -vet=off -count 1 `+args+" | ./summarize.py", dir)
	}
	wantOutput(t, summary("./good"), false, `^ok .*== Packages\n.*== Slowest tests\n.* s  m/good TestIt\n1 passed, 0 failed, 0 skipped\n$`)
	wantOutput(t, summary("-run None ./good"), true, `0 passed`)
	wantOutput(t, summary("./..."), true, `undefined: missing`, `== Failures.*FAIL: m/broken\n.*undefined: missing`, `== Failures.*FAIL: m/bad TestIt\n[^\n]*wrong bytes`,
		`== Failures.*FAIL: m/crashed TestIt\npanic: in a goroutine`, `1 passed, 2 failed`)
}

func TestSummaryShowsHungTestAndItsDump(t *testing.T) {
	cmd := exec.Command("./summarize.py")
	cmd.Stdin = strings.NewReader(`{"Action":"run","Package":"m","Test":"TestHangs"}
{"Action":"pause","Package":"m","Test":"TestHangs"}
{"Action":"run","Package":"m","Test":"TestWaitsForItsTurn"}
{"Action":"pause","Package":"m","Test":"TestWaitsForItsTurn"}
{"Action":"cont","Package":"m","Test":"TestHangs"}
{"Action":"run","Package":"m","Test":"TestQuick"}
{"Action":"output","Package":"m","Test":"TestQuick","Output":"--- PASS: TestQuick (0.00s)\n"}
{"Action":"output","Package":"m","Test":"TestQuick","Output":"SIGQUIT: quit\n"}
{"Action":"output","Package":"m","Test":"TestQuick","Output":"goroutine 7 [select]:\n"}
{"Action":"pass","Package":"m","Test":"TestQuick"}
{"Action":"fail","Package":"m"}
`)
	wantOutput(t, cmd, true, `== Failures\nFAIL: m TestHangs\nFAIL: m\nSIGQUIT: quit\ngoroutine 7`, `1 passed, 1 failed`)
}

func TestSummaryKeepsTheEndOfALongMessage(t *testing.T) {
	row := `{"Action":"output","Package":"m","Test":"TestIt","Output":"a row\n"}` + "\n"
	cmd := exec.Command("./summarize.py")
	cmd.Stdin = strings.NewReader(strings.Repeat(row, 30) + `{"Action":"output","Package":"m","Test":"TestIt","Output":"the cause\n"}
{"Action":"fail","Package":"m","Test":"TestIt"}
`)
	wantOutput(t, cmd, true, `== Failures.*the cause`)
}

func TestSummaryRepeatsTheCauseRightAfterALongLog(t *testing.T) {
	const event = `{"Action":"output","Package":"m","Test":"TestIt","Output":`
	log := strings.Repeat(event+`"time=1 level=INFO msg=ready\n"}`+"\n", 50)
	cmd := exec.Command("./summarize.py")
	cmd.Stdin = strings.NewReader(event + `"the cause\n"}` + "\n" + log + `{"Action":"fail","Package":"m","Test":"TestIt"}`)
	wantOutput(t, cmd, true, `msg=ready\n== The first messages of m TestIt\nthe cause\n`)
}

func TestPartsEndAfterAFailedStage(t *testing.T) {
	path := "PATH=" + proctest.PathWith(t, map[string]string{"make": `echo "output of $2"; [ "$2" != spare ] || echo "nice $(nice)"; [ "$2" != bad ]`}) + ":" + os.Getenv("PATH")
	parts := func(stages ...string) *exec.Cmd {
		cmd := exec.Command("./parts.sh", stages...)
		cmd.Env = append(os.Environ(), path)
		return cmd
	}
	wantOutput(t, parts("a", "b+c"), false, `^output of a\noutput of b\n== make c\noutput of c\n== Parts\n`, `make c: ok`, `in all`)
	wantOutput(t, parts("a+idle:spare"), false, `== make spare\noutput of spare\nnice 19\n`, `make spare: ok`)
	wantOutput(t, parts("a+bad", "later"), true, `output of bad\n== Parts\n`, `make a: ok`, `make bad: FAILED`)
	wantOutput(t, parts("bad+a", "later"), true, `output of a\n== Parts\n`, `make bad: FAILED`)

	all := parts("bad", "later")
	all.Env = append(all.Env, "KEEP_GOING=1")
	wantOutput(t, all, true, `\d s of CPU  make bad: FAILED`, `make later: ok`)
}

// summaryOf returns the summary of a tier, for one test that a mark has left out and one that has passed.
func summaryOf(tier, leftTo, lines string) *exec.Cmd {
	cmd := exec.Command("./summarize.py", tier)
	cmd.Stdin = strings.NewReader(lines + `{"Action":"output","Package":"m","Test":"TestLater/old","Output":"    p_test.go:3: left to ` + leftTo + `\n"}
{"Action":"skip","Package":"m","Test":"TestLater/old"}
{"Action":"pass","Package":"m","Test":"TestQuick"}
{"Action":"pass","Package":"m"}
`)
	return cmd
}

func TestSummaryCountsLeftOutTests(t *testing.T) {
	const system, wide = "`make test-system`", "`make test-wide`"
	wantOutput(t, summaryOf("test", system, "4 tests are left to "+system+"\n"), false,
		"== Left out\n5 tests: "+system+" runs them\n1 passed, 0 failed, 0 skipped\n$")

	wantOutput(t, summaryOf("gate", wide, wide+" runs: TestLater TestOther\n"), false, "1 tests: "+wide)
	wantOutput(t, summaryOf("gate", wide, wide+" runs: TestOther\n"), true, `== Failures\nFAIL: m TestLater/old\nNo tier runs`)
	wantOutput(t, summaryOf("race", system, wide+" runs: TestOther\n"), true, `No tier runs`)
}

func TestSummaryWarnsAboveTheBudget(t *testing.T) {
	const events = `{"Action":"output","Package":"internal/jobs/schedule","Output":"CPU time: 9000.00 s user, 1,50 s system\n"}
{"Action":"pass","Package":"internal/jobs/schedule","Elapsed":2}
{"Action":"output","Package":"internal/cameras/video","Output":"CPU time: 1.00 s user, 0.00 s system\n"}
{"Action":"pass","Package":"internal/cameras/video","Elapsed":1}
{"Action":"output","Package":"raftstore","Output":"CPU time: 5000.00 s user, 0.00 s system\n"}
{"Action":"output","Package":"raftstore","Output":"ok  \traftstore\t(cached)\n"}
{"Action":"pass","Package":"raftstore"}
CPU time: 9005.00 s user, 0.50 s system
`
	wantOutput(t, summaryOf("race", "`make test-system`", events), false, `2\.0 s  9001\.5 s of CPU  internal/jobs/schedule\n`,
		`subjects\n 9001\.5 s  jobs  WARNING: above its \d+ s[^\n]*\n    3\.0 s  building\n    1\.0 s  video\n==`)
}

func TestSummaryNamesSkippedTests(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(dir, fstest.MapFS{
		"go.mod": {Data: []byte("module m\n")},
		"p/p_test.go": {Data: []byte(`package p
import (
	"testing"
)
func TestRuns(t *testing.T) { t.Run("part", func(t *testing.T) { t.SkipNow() }) }
func TestPartition(t *testing.T) { t.Log("starting"); t.Skip("namespaces need root") }`)},
	}); err != nil {
		t.Fatal(err)
	}

	summary := exec.Command("sh", "-c", `go -C "$0" test -json -vet=off ./... | ./summarize.py`, dir)
	wantOutput(t, summary, false, `== Skipped\nm/p TestPartition: namespaces need root\nm/p TestRuns/part: no reason is given\n1 passed, 0 failed, 2 skipped\n$`)
}

// gate returns the gate's command, with a make that only prints its target.
func gate(t *testing.T) *exec.Cmd {
	t.Helper()
	for _, file := range []string{"../../.ci/run", "../../Makefile", "targets.mk"} {
		if _, err := os.Stat(file); err != nil { // so go test's cache notices a change
			t.Fatal(err)
		}
	}

	cmd := exec.Command("bash", "../../.ci/run")
	cmd.Env = append(os.Environ(), "RACE=", "SLOW=", "PATH="+proctest.PathWith(t, map[string]string{"make": `echo "$2 has RACE=$RACE SLOW=$SLOW"`})+":"+os.Getenv("PATH"))
	return cmd
}

func recipes(args ...string) *exec.Cmd {
	return exec.Command("make", append([]string{"-n", "-C", "../.."}, args...)...)
}

func TestGateRunsEachTier(t *testing.T) {
	wantOutput(t, gate(t), false, `make test: ok`, `make test-sqlite: ok`, `make e2e-chart: ok`, `make lint: ok`, `^test has RACE=1 SLOW=1\n`)

	wantOutput(t, recipes("SLOW=1", "test", "test-go-both"), false, `test-go-both\+python-newest\n`, `KEEP_GOING=1 \S+ test-go test-go-gate\n`)
	wantOutput(t, recipes("SLOW=", "test", "test-go-store"), false, `test-go-store\+python-store\n`, `test-go\.sh store \| \S+\n`)
	wantOutput(t, recipes("SLOW=", "test-quick", "test-go"), false, `test-go\+python-quick\n`, `test-go\.sh test `)
	wantOutput(t, recipes("test-system", "test-go-system"), false, `test-go-system\+python-slow test-sqlite\n`, `test-go\.sh system `)
	wantOutput(t, recipes("test-wide", "test-go-wide"), false, ` e2e\+`, ` test-go-wide python-next\+test-ffmpeg test-minio\n`, `test-go\.sh wide `)
}

func TestGateAsksForTheRaceDetectorOnlyInQuickTests(t *testing.T) {
	wantOutput(t, gate(t), false, `^test has RACE=1 `)
	wantOutput(t, recipes("RACE=1", "SLOW=1", "test-go", "test-go-gate"), false,
		`\ninternal/dev/test-go\.sh test \| \S+ race\n`, `\nRACE=0 internal/dev/test-go\.sh gate `)
	wantOutput(t, recipes("RACE=", "test-go-wide"), false, `RACE=1 internal/dev/test-go\.sh wide `)
}

func TestBrowserIsInstalledOnlyForTheTestsOfTheWebUI(t *testing.T) {
	for target, want := range map[string]bool{"test": false, "test-quick": false, "SLOW=1 test": true, "test-system": true, "test-wide": true} {
		out, err := recipes(strings.Fields("SLOW= " + target)...).CombinedOutput()
		if got := strings.Contains(string(out), "require.sh chromium"); err != nil || got != want {
			t.Errorf("make %s: got Chromium: %v and %v, want %v", target, got, err, want)
		}
	}
}

func TestHelpBeginsWithTheTargetsOfAUser(t *testing.T) {
	first := strings.Join([]string{"run", "stop", "test", "cluster", "build", "install"}, ` [^\n]+\n  `)
	wantOutput(t, exec.Command("make", "-C", "../..", "help"), false, `To use FrameDB:\n  `+first+` [^\n]+\n\n.*\n  test-quick `)
}

func TestStepShowsItsLogOnlyAfterAFailure(t *testing.T) {
	logs := t.TempDir()
	step := func(status string) *exec.Cmd {
		cmd := exec.Command("./step.sh", "build", "Building 100%", "sh", "-c", "echo out; echo err >&2; exit "+status)
		cmd.Env = append(os.Environ(), "STEP_LOGS="+logs)
		return cmd
	}

	wantOutput(t, step("0"), false, `^Building 100% \.\.\. \d+ s\n$`)
	if log, err := os.ReadFile(logs + "/build.log"); string(log) != "out\nerr\n" {
		t.Errorf("got the log %q and %v, want both streams", log, err)
	}
	wantOutput(t, step("3"), true, `^Building 100% \.\.\. FAILED after \d+ s\nout\nerr\n[^\n]*/build.log\n$`)
}
