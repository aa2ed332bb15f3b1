package cli

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/apitest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

// jobFixture runs commands against the real API.
type jobFixture struct {
	*testing.T
	api      *apitest.API
	database *mysqltest.Server
	store    func(wire.FrameDBID) *objects.Store
	addr     string
	answers  string // if not empty, the streams are terminals and this is typed
}

func newJobFixture(t *testing.T, configure func(*httpapi.Config)) jobFixture {
	fx := jobFixture{T: t}
	fx.api = apitest.StartWith(t, func(cfg *httpapi.Config) {
		configure(cfg)
		fx.store = cfg.Objects.Store
	})

	fx.addr = "unix://" + fx.api.Socket
	fx.database = mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0")
	fx.api.Bucket("corpus", fx.database)
	return fx
}

func (fx jobFixture) put(name, text string) {
	fx.Helper()
	bucket, key, _ := strings.Cut(name, "/")
	if _, err := fx.store(wire.FrameDBID(bucket)).Put(fx.Context(), objects.Key(key), strings.NewReader(text), objects.PutOptions{}); err != nil {
		fx.Fatal(err)
	}
}

// execute takes all that follows " -- sh -c " as one argument.
func (fx jobFixture) execute(ctx context.Context, line string) (string, int) {
	words, script, hasScript := strings.Cut(line, " -- sh -c ")
	args := strings.Fields(words)
	if hasScript {
		args = append(args, "--", "sh", "-c", script)
	}
	return fx.executeArgs(ctx, args)
}

func (fx jobFixture) executeArgs(ctx context.Context, args []string) (string, int) {
	var out bytes.Buffer
	root := newRoot(&command.App{Program: "framedb", Terminal: func(any) bool { return fx.answers != "" }}, "v1")
	root.SetArgs(append([]string{"--addr", fx.addr}, args...))
	root.SetIn(strings.NewReader(fx.answers))
	root.SetOut(&out)
	root.SetErr(&out)

	code := Execute(ctx, root)
	return out.String(), code
}

// run checks the exit code, and that the output matches each pattern, or does not if that begins with "!".
func (fx jobFixture) run(line string, code int, patterns ...string) {
	fx.Helper()
	out, got := fx.execute(fx.Context(), line)
	if got != code {
		fx.Fatalf("%s: got exit code %d, want %d:\n%s", line, got, code, out)
	}

	for _, pattern := range patterns {
		expression, isForbidden := strings.CutPrefix(pattern, "!")
		if regexp.MustCompile(expression).MatchString(out) == isForbidden {
			fx.Errorf("%s: got\n%.2000s\nwant %q", line, out, pattern)
		}
	}
}

// awaitGone waits for the end of the processes whose IDs a file has.
func (fx jobFixture) awaitGone(file string) {
	fx.Helper()
	pids, err := os.ReadFile(file)
	if err != nil {
		fx.Fatal(err)
	}

	for _, pid := range strings.Fields(string(pids)) {
		testkit.Until(fx.T, "the end of process "+pid, testkit.Holds(func() bool {
			stat, err := os.ReadFile("/proc/" + pid + "/stat")
			return err != nil || strings.Contains(string(stat), ") Z")
		}))
	}
}

func TestJobCommands(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	shared := newJobFixture(t, func(*httpapi.Config) {})

	for name, test := range map[string]func(jobFixture){
		"PassTheObject":        testJobInput,
		"ListJSONLines":        testJobLines,
		"WriteCSV":             testJobCSV,
		"ChainSteps":           testJobSteps,
		"NameEachFailure":      testJobFailures,
		"RefuseBadInput":       testJobRefusals,
		"KillAtTheTimeout":     testJobTimeout,
		"RepeatARefusedCall":   testJobRefusedCall,
		"TryAndRedo":           testJobTrialAndRedo,
		"BlameNoInterrupt":     testJobInterrupt,
		"PruneGoBackAndRemove": testJobChanges,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fx := shared
			fx.T = t
			test(fx)
		})
	}
}

func testJobLines(fx jobFixture) {
	fx.put("corpus/lines/broken", "{\"position\":0}\n1,2\n")
	fx.put("corpus/lines/dark", "")
	fx.put("corpus/lines/day", "{\"position\":0}\n{\"position\":1.5, \"meta\":{\"label\":\"day\"}}\n")
	fx.run("job run corpus/lines frames --content-type application/vnd.framedb.frames+jsonl -- cat", 0)

	fx.run("job results corpus frames", 0,
		`"key":"lines/broken","object":`,
		`"key":"lines/dark","value":\[\],"object":`,
		`"key":"lines/day","value":\[\{"position":0\},\{"position":1.5,"meta":\{"label":"day"\}\}\],`+
			`"object":"corpus/results/frames/lines/day","size":56,`)

	fx.run("job run corpus/lines text --content-type text/x-own+jsonl -- cat", 0)
	fx.run("job results corpus text", 0, `\{"key":"lines/dark","value":""\}`)
}

func testJobInput(fx jobFixture) {
	fx.put("corpus/in/$(a) b.txt", "one\u009b")
	fx.put("corpus/in/large.txt", strings.Repeat("x", 1_100_000))
	fx.put("corpus/in/other.bin", "")
	const run = "job run corpus/in --include *.txt -j 2 "

	fx.run(run+"size --content-type application/json -- wc -c", 0, `size +2 +0 +0 +2\n`)
	fx.run(run+"size --exclude in/large.txt --keep-results -- false", 0, `matches nothing: write "large.txt"`, `left out: 1 \.bin\n`)
	fx.run("job status corpus size", 0, `\nleft out: 1 \.bin\n`, "matches nothing")
	fx.run(run+"size --kind image --keep-results -- false", 3, "is of the kind image")
	fx.run(run+"size -o json --keep-results -- false", 0, `"done": 2`, `"stored": 0`)
	fx.run("job results corpus size", 0, `^\{"key":"in/\$\(a\) b.txt","value":5\}\n\{"key":"in/large.txt","value":1100000\}\n$`)
	fx.run("job status corpus size", 0, `corpus +size +in/ \*.txt +1 +2 +0 +0 `, `own node: 2 of 2 \(100 %\)`)

	fx.run(run+"copy -- cat {}", 0)
	fx.run("job results corpus copy", 0, `"object":"corpus/results/copy/in/large.txt","size":1100000`, "!value")

	fx.run(run+"head --content-type text/plain -- dd if={} bs=5 count=1", 0)
	fx.run("job results corpus head", 0, `"value":"one\\u009b"`, `"value":"xxxxx"`)

	fx.run(run+`key --content-type text/plain -- sh -c printf %s "$FRAMEDB_BUCKET/$FRAMEDB_KEY {}"`, 0)
	fx.run("job results corpus key", 0, `"value":"corpus/in/\$\(a\) b.txt \{\}"`)
}

func testJobFailures(fx jobFixture) {
	fx.put("corpus/scripts/good", "echo fine")
	fx.put("corpus/scripts/late", `head -c 1100000 /dev/zero; seq 5000 >&2; printf '\033[2Jthe cause' >&2; exit 3`)
	fx.put("corpus/scripts/signal", "echo part; kill -KILL $$")

	fx.run("job run corpus/scripts/ scripts -- sh {}", 1, `failed for 2`, `late": "exit status 3: … .*the cause`, `signal": "signal: killed`, "!\x1b")
	fx.run("job status corpus scripts", 0, `finished with failures`, `scripts/late +n1 +exit status 3`, "!\x1b")
	fx.run("object ls corpus/results/scripts/scripts/", 0, "good", "!late", "!signal")

	fx.run("job retry corpus scripts", 0, "2 failed objects will be tried again")
	fx.run("job list corpus", 0, `scripts/ +1 +1 +2 +0 `)
}

func testJobRefusals(fx jobFixture) {
	fx.put("corpus/refused/a", "a")
	for args, want := range map[string]string{
		"-- no-such-program":           `cannot run "no-such-program"`,
		"cat":                          "then --",
		"--":                           "then the command",
		"wc -w":                        "put -- before the command",
		"--kind photo -- cat":          "give image, video, audio or table",
		"-j 0 -- cat":                  "--workers 0",
		"-j 9999 -- cat":               "1 to 1024",
		"--content-type json -- cat":   "such as text/plain",
		"--object-timeout -1s -- cat":  "--object-timeout",
		"--version ? -- cat":           "letters",
		"--include [ --follow -- true": `\[`,
	} {
		fx.run("job run corpus/refused/ refused "+args, 2, want)
	}

	fx.run("job run ./docs refused -- cat", 3, "does not exist")
	fx.run("job run Docs refused -- cat", 2, "does not begin with a bucket")
	fx.run("job run corpus/refused/a refused -- cat", 3, "is an object")
	fx.run("job status corpus/refused/ refused", 2, "give only its bucket, corpus")
	fx.run("job run nowhere/refused/ refused -- cat", 3, "bucket list")
	fx.run("job status corpus refused", 3, "no job")
}

// The script ignores SIGTERM in a child, and answers it with success itself.
const hangingScript = `(trap '' TERM; exec sleep 600) & trap 'exit 0' TERM; echo part; echo $$ $! >> %s; wait`

func testJobTimeout(fx jobFixture) {
	fx.put("corpus/slow/a", "a")
	pids := filepath.Join(fx.TempDir(), "pids")
	if err := os.WriteFile(pids, nil, 0o600); err != nil {
		fx.Fatal(err)
	}

	fx.run("job run corpus/slow/ slow --object-timeout 200ms -- sh -c exec 2>&-; "+fmt.Sprintf(hangingScript, pids), 1, "timeout of 200ms")
	fx.awaitGone(pids)
	fx.run("job results corpus slow", 0, `^warning: [^\n]* have failed \(1\)[^\n]*\n$`)
}

func testJobInterrupt(fx jobFixture) {
	fx.put("corpus/stop/a", "a")
	pids := filepath.Join(fx.TempDir(), "pids")

	ctx, interrupt := context.WithCancel(fx.Context())
	defer interrupt()
	ended := make(chan string, 1)
	go func() {
		out, _ := fx.execute(ctx, "job run corpus/stop/ stop -- sh -c "+fmt.Sprintf(hangingScript, pids))
		ended <- out
	}()

	testkit.Until(fx.T, "the command is at work", testkit.Holds(func() bool {
		written, _ := os.ReadFile(pids)
		status, _ := fx.execute(ctx, "job status corpus stop")
		return len(written) > 0 && regexp.MustCompile(`IN WORK.*\nstop/a +n1 +\d+`).MatchString(status)
	}))
	fx.run("job remove corpus stop", 4, "stop them first")

	interrupt()
	if out := <-ended; !strings.Contains(out, "was interrupted") {
		fx.Errorf("got %q, want an interrupt", out)
	}
	fx.awaitGone(pids)
	fx.run("job status corpus stop", 0, `stop/ +1 +0 +1 +0 `)
}

func testJobChanges(fx jobFixture) {
	fx.put("corpus/old/a", "a")
	fx.put("corpus/old/b", "b")
	fx.run("job run corpus/old/ old -- cat", 0, "!\r", "!--version")
	fx.run("job run corpus/old/ old -- cat", 0, "give a new --version")
	fx.run("job run corpus/old/ old --version 2 -- cat", 0)
	fx.run("job run corpus/old/ old -- cat", 4, "job retry corpus old --version 1")
	fx.run("job retry corpus old --version 1", 0, "has the version 1")

	fx.answers = "n\n"
	fx.run("job run corpus/old/ old -- cat", 0, `old \[=+\] 2/2`)
	fx.run("object rm corpus/old/a", 0)
	fx.run("job prune corpus old", 1, "nothing was changed")
	fx.run("job prune corpus old -y", 0, "deleted 1 result and 0 failures")
	fx.run("job remove corpus old", 1, `Remove job old of corpus`, "nothing was changed")

	fx.answers = "y\n"
	fx.run("job remove corpus old", 0, "removed, with 1 result")
	fx.run("job status corpus old", 3)
}

func TestJobResultsOfASetNameTheirBuckets(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	fx := newJobFixture(t, func(*httpapi.Config) {})
	for _, id := range []wire.FrameDBID{"site-a", "site-b"} {
		fx.api.BucketWith(id, fx.database, wire.Bodies{Node: wire.NodeName("node-of-" + id), Set: "site"})
		fx.put(string(id)+"/in/same", string(id))
	}

	fx.run("job run site/in copy --content-type text/plain -- cat", 0)
	fx.run("job results site copy", 0,
		`^\{"bucket":"site-a","key":"in/same","value":"site-a"\}\n\{"bucket":"site-b","key":"in/same","value":"site-b"\}\n$`)
	fx.run("job results site/in copy -o csv", 0, "^bucket,key,value\r\nsite-a,in/same,site-a\r\nsite-b,in/same,site-b\r\n$")
	fx.run("job results site-b copy", 0, `^\{"key":"in/same","value":"site-b"\}\n$`)
}
