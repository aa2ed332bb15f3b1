package deploy_test

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"
)

// wantOutput runs a command, and checks whether it fails and that its output matches each pattern.
func wantOutput(t *testing.T, cmd *exec.Cmd, fails bool, patterns ...string) {
	t.Helper()
	if _, err := os.ReadDir("dev"); err != nil { // so go test's cache notices a changed script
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
		return exec.Command("sh", "-c", `go -C "$0" test -json -vet=off -count 1 `+args+" | dev/summarize.py", dir)
	}
	wantOutput(t, summary("./good"), false, `^ok .*== Packages\n.*== Slowest tests\n.* s  m/good TestIt\n1 passed, 0 failed, 0 skipped\n$`)
	wantOutput(t, summary("-run None ./good"), true, `0 passed`)
	wantOutput(t, summary("./..."), true, `undefined: missing`, `== Failures.*FAIL: m/broken\n`, `== Failures.*FAIL: m/bad TestIt\n[^\n]*wrong bytes`,
		`== Failures.*FAIL: m/crashed TestIt\npanic: in a goroutine`, `1 passed, 2 failed`)
}

func TestSummaryShowsHungTestAndItsDump(t *testing.T) {
	cmd := exec.Command("dev/summarize.py")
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

func TestPartsEndAfterAFailedStage(t *testing.T) {
	path := "PATH=" + pathWith(t, map[string]string{"make": `echo "output of $2"; [ "$2" != spare ] || echo "nice $(nice)"; [ "$2" != bad ]`}) + ":" + os.Getenv("PATH")
	parts := func(stages ...string) *exec.Cmd {
		cmd := exec.Command("dev/parts.sh", stages...)
		cmd.Env = append(os.Environ(), path)
		return cmd
	}
	wantOutput(t, parts("a", "b+c"), false, `^output of a\noutput of b\n== make c\noutput of c\n== Parts\n`, `make c: ok`, `in all`)
	wantOutput(t, parts("a+idle:spare"), false, `== make spare\noutput of spare\nnice 19\n`, `make spare: ok`)
	wantOutput(t, parts("a+bad", "later"), true, `output of bad\n== Parts\n`, `make a: ok`, `make bad: FAILED`)
	wantOutput(t, parts("bad+a", "later"), true, `output of a\n== Parts\n`, `make bad: FAILED`)
}

func TestGoScriptLosesNoTestAndNoFailure(t *testing.T) {
	script, err := os.ReadFile("dev/test-go.sh")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if err := os.CopyFS(dir, fstest.MapFS{
		"deploy/dev/test-go.sh": {Data: script},
		"a/p_test.go":           {Data: []byte("//go:build !race\nfunc TestA(t *testing.T) {}\n")},
		"b/p_test.go":           {Data: []byte("//go:build linux && !race\nfunc TestB(t *testing.T) {}\n")},
	}); err != nil {
		t.Fatal(err)
	}
	path := "PATH=" + pathWith(t, map[string]string{"go": `echo "$*"; case "$*" in $FAILS) exit 1; esac`}) + ":" + os.Getenv("PATH")
	failing := func(arguments string) *exec.Cmd {
		cmd := exec.Command("bash", dir+"/deploy/dev/test-go.sh")
		cmd.Env = append(os.Environ(), path, "FAILS="+arguments)
		return cmd
	}
	wantOutput(t, failing("nothing"), false, `-run \^\(TestA\|TestB\)\$ ./a ./b\n`, ` -race .* \./\.\.\.\n$`)
	wantOutput(t, failing("* -run *"), true, ` -race `)
	wantOutput(t, failing("* -race *"), true)
}
