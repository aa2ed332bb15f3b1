package dev_test

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
)

// newMutable returns a checkout with one commit, and a function that makes the command of `make mutants` for it.
func newMutable(t *testing.T) (checkout, func(args ...string) *exec.Cmd) {
	testkit.Wide(t)
	t.Parallel()
	if _, err := exec.LookPath("bwrap"); err != nil {
		t.Skip("mutants need bubblewrap, which `make test-wide` installs")
	}

	dev, err := filepath.Abs(".")
	if err == nil {
		_, err = os.ReadDir("mutants") // so go test's cache notices a changed script
	}
	if err != nil {
		t.Fatal(err)
	}

	c := checkout{t, t.TempDir()}
	c.write("go.mod", "module m\n\ngo 1.27\n")
	c.write("p/old.go", "package p\nfunc old(n int) {\nn++\n}\n")
	c.git("init", "--initial-branch", "main")
	c.commit()

	return c, func(args ...string) *exec.Cmd {
		cmd := c.command("python3", append([]string{"-B", dev + "/mutants"}, args...)...)
		cmd.Env = append(cmd.Env, "BASE=HEAD", "PYTHONPATH="+dev)
		return cmd
	}
}

func TestMutantsOfGoAreCaughtOrListed(t *testing.T) {
	c, mutants := newMutable(t)
	c.git("mv", "p/old.go", "p/moved.go")
	c.write("p/new.go", "package p\nvar calls int\nfunc IsDigit(n int) bool {\ncalls++\nif n < 0 || n > 9 { return false }\nreturn true\n}\n")
	c.write("p/red_test.go", "package p\nimport \"testing\"\n"+"func TestRed(t *testing.T) { t.Error(IsDigit(10)) }\n")
	c.write("q/q_test.go", "package q\nimport (\"m/p\"; \"testing\")\n"+"func TestMinus(t *testing.T) { if p.IsDigit(-1) { t.Fail() } }\n")

	wantOutput(t, mutants(), false, `left out  p/red_test.go fails without a mutant: TestRed\n`,
		`caught    p/new.go:5: false: n < 0\n +by q/q_test.go: TestMinus\n`,
		`SURVIVED  p/new.go:4: skip: calls\+\+\n +no test checks`, `SURVIVED  p/new.go:5: false: n > 9\n +no test has a situation`,
		`caught 2 of 4 mutations: 50 %\n$`)

	wantOutput(t, mutants("--tests", "p", "--count", "1", "--seed", "1"), false, `SURVIVED  p/new.go:5: false: n < 0\n`, `caught 0 of 1 `)
	wantOutput(t, mutants("--tests", "p", "--count", "1", "--seed", "2"), false, `SURVIVED  p/new.go:4:`)

	wantOutput(t, mutants("--paths", "p/moved.go"), true, `^no line that is new`)
	wantOutput(t, mutants("--paths", "r"), true, `^PATHS: r does not exist`)
	wantOutput(t, mutants("--count", "0"), true, `^COUNT: `)
}

func TestMutantsOfPythonAreCaughtOrListed(t *testing.T) {
	c, mutants := newMutable(t)
	python, err := exec.Command("python3", "../../client/python/check.py", "python").Output()
	if err != nil {
		t.Fatal(err)
	}

	c.write("deploy/build.sh", "#!/bin/sh\n")
	if err := os.Chmod(filepath.Join(c.dir, "deploy/build.sh"), 0o700); err != nil {
		t.Fatal(err)
	}
	c.write("client/python/check.py", fmt.Sprintf("print(%q)", python))
	c.write("client/python/pytest.ini", "[pytest]\npythonpath = src\n")
	c.write("client/python/src/framedb/digits.py", "'ü'\nfrom __future__ import annotations\n"+
		"def is_digit(n):\n  print('ü',\n n)\n  if n < 0 or n > 9:\n    return False\n  return True\n")
	c.write("client/python/tests/test_it.py", "from framedb.digits import *\ndef test_minus():\n  assert not is_digit(-1)\n")

	wantOutput(t, mutants(), false, `digits.py:6: false: n < 0\n +by client/python/tests/test_it.py: test_minus\n`,
		`digits.py:4: skip: print\('ü', n\)\n +no test checks`, `n > 9\n +no test has a situation`, `caught 2 of 4 `)
}

func TestMutantsReachNoFileAndNoServerOutside(t *testing.T) {
	c, mutants := newMutable(t)
	server, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()

	// The sandbox sees this folder, unlike one in /tmp.
	outside, err := os.MkdirTemp("/var/tmp", "framedb-test-")
	if err != nil {
		t.Fatal(err)
	}
	defer os.Remove(outside)

	c.write("p/new.go", "package p\n"+"func mayHarm(isSafe bool) bool {\nif isSafe { return false }\nreturn true\n}\n")
	c.write("p/p_test.go", "package p\nimport (\"net\"; \"os\"; \"testing\")\n"+fmt.Sprintf(`func TestHarm(t *testing.T) {
		if !mayHarm(true) { return }
		if _, err := net.Dial("tcp", %q); err == nil || os.Remove(%q) == nil || os.Remove("new.go") == nil { t.Fail() }
	}`, server.Addr(), outside))

	wantOutput(t, mutants(), false, `false: isSafe\n +no test checks its effect`)
}
