package dev_test

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
)

// checkout is a git repository with a small module whose packages have the names that tiers.py knows.
type checkout struct {
	t   *testing.T
	dir string
}

func newCheckout(t *testing.T) checkout {
	t.Helper()
	c := checkout{t, t.TempDir()}
	c.write("go.mod", "module m\n")

	// Each package imports the one that is named beside it.
	for name, imported := range map[string]string{
		"store": "", "other": "", "client": "", "internal/test/archtest": "",
		"groups": "store", "handlers": "groups", "api": "handlers", "page": "api",
		"agent": "groups", "internal/test/soak/model": "groups",
		"internal/test/system/cameras": "groups", "internal/test/system/smoke": "agent",
	} {
		source := "package p\n"
		if imported != "" {
			source += "import _ \"m/" + imported + "\"\n"
		}
		c.write(name+"/p.go", source)
		if name != "handlers" {
			c.write(name+"/p_test.go", "package p\n\nimport \"testing\"\n\nfunc TestPlain(t *testing.T) {}\n")
		}
	}
	c.write("other/uses_test.go", "package p_test\nimport _ \"m/store\"\n")
	c.write("store/queue.lua", "return 1\n")

	c.git("init", "--initial-branch", "main")
	c.commit()
	return c
}

func (c checkout) write(name, content string) {
	c.t.Helper()
	path := filepath.Join(c.dir, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		c.t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		c.t.Fatal(err)
	}
}

// command returns a command in the checkout, without the user's settings for git and for tiers.py.
func (c checkout) command(program string, args ...string) *exec.Cmd {
	cmd := exec.Command(program, args...)
	cmd.Dir = c.dir
	cmd.Env = append(os.Environ(), "BASE=", "GIT_CONFIG_GLOBAL="+os.DevNull, "GIT_CONFIG_NOSYSTEM=1")
	return cmd
}

func (c checkout) git(args ...string) {
	c.t.Helper()
	args = append([]string{"-c", "user.name=test", "-c", "user.email=test@example.com"}, args...)
	if out, err := c.command("git", args...).CombinedOutput(); err != nil {
		c.t.Fatalf("git %v: %v: %s", args, err, out)
	}
}

func (c checkout) commit() {
	c.t.Helper()
	c.git("add", "--all")
	c.git("commit", "--message", "change")
}

// script returns a command that runs a script of this folder for a tier.
func (c checkout) script(name, tier string, env ...string) *exec.Cmd {
	c.t.Helper()
	script, err := filepath.Abs(name)
	if err != nil {
		c.t.Fatal(err)
	}
	if _, err := os.Stat(script); err != nil { // so go test's cache notices a changed script
		c.t.Fatal(err)
	}
	cmd := c.command(script, tier)
	cmd.Env = append(cmd.Env, env...)
	return cmd
}

func (c checkout) wantPackages(tier, want string, env ...string) {
	c.t.Helper()
	out, err := c.script("tiers.py", tier, env...).Output()
	if got := strings.Join(strings.Fields(string(out)), " "); err != nil || got != want {
		c.t.Errorf("got %q and %v, want %q", got, err, want)
	}
}

func TestChangedChoosesPackagesAndTheirImporters(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for file, want := range map[string]string{
		"groups/new.go":                   "./agent ./api ./groups ./internal/test/archtest", // handlers has no tests, and two importers are system tests
		"store/queue.lua":                 "./groups ./internal/test/archtest ./other ./store",
		"store/new_test.go":               "./internal/test/archtest ./store",
		"store/testdata/ü 1.json":         "./internal/test/archtest ./store",
		"agent/new.go":                    "./internal/test/system/smoke ./agent ./internal/test/archtest",
		"internal/test/soak/model/new.go": "./internal/test/soak/model ./internal/test/archtest",
		"store/DESIGN.md":                 "./internal/test/archtest",
		"client/python/src/init.py":       "./internal/test/archtest",
	} {
		t.Run(file, func(t *testing.T) {
			t.Parallel()
			c := newCheckout(t)
			c.write(file, "package p\n")
			c.wantPackages("changed", want)
		})
	}
}

func TestChangedNamesWhatItLeavesOut(t *testing.T) {
	t.Parallel()
	c := newCheckout(t)
	c.write("go.mod", "module m\n// changed\n")
	c.write("client/python/src/init.py", "")
	wantOutput(t, c.script("tiers.py", "changed"), false, "`make test-system`: internal/test/soak/model internal/test/system/cameras\n", "`make python`", `\./page\n`)
}

func TestChangedComparesWithTheLandedCommit(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	c := newCheckout(t)
	c.write("page/new.go", "package p\n")
	c.commit()
	c.git("mv", "other/uses_test.go", "client/uses_test.go")
	c.commit()

	c.wantPackages("changed", "./client ./internal/test/archtest ./other ./page")
	c.git("update-ref", "refs/remotes/origin/main", "HEAD~1")
	c.wantPackages("changed", "./client ./internal/test/archtest ./other")
	c.wantPackages("changed", "./internal/test/archtest", "BASE=HEAD")
	wantOutput(t, c.script("tiers.py", "changed", "BASE=yesterday"), true, `^BASE: 'yesterday' is not a commit`)
}

func TestTiersHaveEachPackageOnce(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	c := newCheckout(t)

	const quick = "./internal/test/system/smoke ./client ./agent ./api ./groups ./internal/test/archtest ./other ./page ./store"
	const system = "./internal/test/soak/model ./internal/test/system/cameras"
	const later = " `make test-wide` runs: TestPlain"
	c.wantPackages("test", quick+" 2 tests are left to `make test-system`"+later)
	c.wantPackages("store", strings.Replace(quick, " ./internal/test/archtest", "", 1)+
		" 2 tests are left to `make test-system` 1 tests are left to `make test-quick`")
	c.wantPackages("system", system+" -run=^(TestPlain)$")
	c.wantPackages("gate", "./internal/test/soak/model -run=^(TestPlain)$ 1 tests are left to `make test-wide`"+later)
	c.wantPackages("wide", system+" -run=^(TestPlain)$")
	wantOutput(t, c.script("tiers.py", "all"), true, `^usage: `)
}

func TestTiersFindMarksThroughHelpers(t *testing.T) {
	t.Parallel()
	c := newCheckout(t)
	c.write("store/marks_test.go", `package p

var oldest = agenttest.ReleaseOf

func (fx *fixture) upgrade() { oldest(fx.t, 1) }

func TestQuick(t *testing.T) { t.Log('"', "testkit.Wide") }

// Unlike TestQuick, it calls testkit.Slow.
func TestSlow(t *testing.T) { testkit.Slow(t) }

func TestLatest(t *testing.T) { agenttest.Release(t) }

func TestOldest(t *testing.T) { newFixture(t).upgrade() }

func FuzzWide(f *testing.F) { testkit.Wide(f) }
`)

	c.wantPackages("system", "./internal/test/soak/model ./internal/test/system/cameras ./store -run=^(TestLatest|TestPlain|TestSlow)$")
	c.wantPackages("wide", "./internal/test/soak/model ./internal/test/system/cameras ./store -run=^(FuzzWide|TestLatest|TestOldest|TestPlain|TestSlow)$")
}

func TestGoScriptRunsEachMarkInItsTier(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	c := checkout{t, t.TempDir()}
	marks, err := os.ReadFile("../test/testkit/tier.go")
	if err != nil {
		t.Fatal(err)
	}
	c.write("go.mod", "module m\n\ngo 1.27\n")
	c.write("testkit/tier.go", string(marks))
	c.write("p/p_test.go", strings.Join([]string{
		`package p; import ("m/testkit"; "testing")`,
		`func TestQuick(t *testing.T) {}`,
		`func TestSlow(t *testing.T) { testkit.Slow(t) }`,
		`func TestWide(t *testing.T) { testkit.Wide(t) }`,
	}, "\n"))
	c.write("internal/cameras/video/p_test.go", strings.Join([]string{
		`package p; import ("m/testkit"; "testing")`,
		`func TestFrame(t *testing.T) {}`,
		`func TestCamera(t *testing.T) { testkit.Slow(t) }`,
		`func TestUpgrade(t *testing.T) { testkit.Slow(t); testkit.Gate(t) }`,
	}, "\n"))

	passed := regexp.MustCompile(`--- PASS: Test(\w+)`)
	for tier, want := range map[string]string{
		"test": "Frame Quick", "system": "Camera Slow Upgrade", "gate": "Slow Upgrade", "wide": "Camera Slow Upgrade Wide",
	} {
		out, err := c.script("test-go.sh", tier, "RACE=").Output()
		var got []string
		for _, match := range passed.FindAllSubmatch(out, -1) {
			got = append(got, string(match[1]))
		}
		slices.Sort(got)

		if err != nil || strings.Join(got, " ") != want || bytes.Count(out, []byte("CPU time: ")) != 3 {
			t.Errorf("%s: got %v and\n%s\nwant the tests %s, and the CPU times of both packages and of go", tier, err, out, want)
		}
	}
	wantOutput(t, c.script("test-go.sh", "test", "RACE="), false, `\(cached\)`)
}

func TestGoScriptLosesNoTestAndNoFailure(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	c := newCheckout(t)
	c.write("store/memory_test.go", "//go:build !race\n\npackage p\n\nfunc TestMemory() {}\nfunc helper() {}\nfunc FuzzSize() {}\n")

	// This go prints its test command, which fails with the value of CGO_ENABLED that FAILS names.
	realGo, err := exec.LookPath("go")
	if err != nil {
		t.Fatal(err)
	}
	fake := `[ "$1" = test ] || exec "$REAL_GO" "$@"; echo "cgo=$CGO_ENABLED $*"; [ "$CGO_ENABLED" != "$FAILS" ]`
	path := "PATH=" + proctest.PathWith(t, map[string]string{"go": fake}) + ":" + os.Getenv("PATH")
	script := func(tier, race, fails string) *exec.Cmd {
		return c.script("test-go.sh", tier, path, "REAL_GO="+realGo, "CGO_ENABLED=0", "PACKAGES_AT_ONCE=3", "RACE="+race, "FAILS="+fails)
	}

	const cpu = `\nCPU time: [^\n]*\n`
	const system = `-run=\^\(TestPlain\)\$ \./internal/test/soak/model \./internal/test/system/cameras` + cpu + `$`
	wantOutput(t, script("system", "", ""), false, `^cgo=0 test [^\n]* -p 3 `+system)
	wantOutput(t, script("system", "1", ""), false, `^cgo=1 test [^\n]* -race [^\n]* `+system)

	const leftOut, quick = `^2 tests are left [^\n]*\n[^\n]* runs: TestPlain\n`, `\./internal/test/system/smoke \./client [^\n]* \./store` + cpu
	wantOutput(t, script("test", "", ""), false, leftOut+`cgo=0 test [^\n]* -p 3 `+quick+`$`)

	const withoutDetector = `cgo=0 test [^\n]* -p 3 -run \^\(TestMemory\|FuzzSize\)\$ \./store` + cpu + `$`
	wantOutput(t, script("test", "1", ""), false, leftOut+`cgo=1 test [^\n]* -race [^\n]* `+quick+withoutDetector)

	wantOutput(t, script("test", "", "0"), true)
	wantOutput(t, script("test", "1", "0"), true)
	wantOutput(t, script("test", "1", "1"), true, withoutDetector)
	wantOutput(t, script("all", "", ""), true, `^usage: [^\n]*\n$`)

	c.write("internal/test/system/buckets/p_test.go", "package p\n\nfunc TestAgentServes200Buckets() {}\n")
	const alone = `\^TestAgentServes200Buckets\$ `
	wantOutput(t, script("wide", "1", ""), false,
		`^cgo=1 test [^\n]* -skip `+alone+`[^\n]*`+cpu+`cgo=1 test [^\n]* -race [^\n]* -run `+alone+`\./internal/test/system/buckets`+cpu+`$`)
}
