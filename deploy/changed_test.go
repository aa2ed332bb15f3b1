package deploy_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// checkout is a git repository with a small module whose packages have the names that changed.py knows.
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
		"store": "", "other": "", "client": "", "internal/archtest": "",
		"groups": "store", "handlers": "groups", "api": "handlers", "page": "api",
		"agent": "groups", "internal/soak/model": "groups", "deploy/process": "groups",
	} {
		source := "package p\n"
		if imported != "" {
			source += "import _ \"m/" + imported + "\"\n"
		}
		c.write(name+"/p.go", source)
		if name != "handlers" {
			c.write(name+"/p_test.go", "package p\n")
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

// command returns a command in the checkout, without the user's settings for git and for changed.py.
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

func (c checkout) script(env ...string) *exec.Cmd {
	c.t.Helper()
	script, err := filepath.Abs("dev/changed.py")
	if err != nil {
		c.t.Fatal(err)
	}
	if _, err := os.Stat(script); err != nil { // so go test's cache notices a changed script
		c.t.Fatal(err)
	}
	cmd := c.command(script)
	cmd.Env = append(cmd.Env, env...)
	return cmd
}

func (c checkout) wantPackages(want string, env ...string) {
	c.t.Helper()
	out, err := c.script(env...).Output()
	if got := strings.Join(strings.Fields(string(out)), " "); err != nil || got != want {
		c.t.Errorf("got %q and %v, want %q", got, err, want)
	}
}

func TestChangedChoosesPackagesAndTheirImporters(t *testing.T) {
	t.Parallel()
	for file, want := range map[string]string{
		"groups/new.go":             "./api ./groups ./internal/archtest", // handlers has no tests, and three importers are slow
		"store/queue.lua":           "./groups ./internal/archtest ./other ./store",
		"store/new_test.go":         "./internal/archtest ./store",
		"store/testdata/ü 1.json":   "./internal/archtest ./store",
		"agent/new.go":              "./agent ./internal/archtest",
		"deploy/process/new.go":     "./deploy/process ./internal/archtest",
		"store/DESIGN.md":           "./internal/archtest",
		"client/python/src/init.py": "./internal/archtest",
	} {
		t.Run(file, func(t *testing.T) {
			t.Parallel()
			c := newCheckout(t)
			c.write(file, "package p\n")
			c.wantPackages(want)
		})
	}
}

func TestChangedNamesWhatItLeavesOut(t *testing.T) {
	t.Parallel()
	c := newCheckout(t)
	c.write("go.mod", "module m\n// changed\n")
	c.write("client/python/src/init.py", "")
	wantOutput(t, c.script(), false, "`make test`: agent deploy/process internal/soak/model\n", "`make python`", `\./page\n`)
}

func TestChangedComparesWithTheLandedCommit(t *testing.T) {
	t.Parallel()
	c := newCheckout(t)
	c.write("page/new.go", "package p\n")
	c.commit()
	c.git("mv", "other/uses_test.go", "client/uses_test.go")
	c.commit()

	c.wantPackages("./client ./internal/archtest ./other ./page")
	c.git("update-ref", "refs/remotes/origin/main", "HEAD~1")
	c.wantPackages("./client ./internal/archtest ./other")
	c.wantPackages("./internal/archtest", "BASE=HEAD")
	wantOutput(t, c.script("BASE=yesterday"), true, `^BASE: 'yesterday' is not a commit`)
}
