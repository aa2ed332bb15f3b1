//go:build !race

package archtest

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// exportReasons says why a function, method or type outside client/ must be exported, by its name in
// exported.txt. Programs import only client/, so first try to put the symbol below an internal/.
var exportReasons = map[string]string{
	"cluster.Cluster.SetRoom":         "the agent's way to change its metadata",
	"deploy/process.Driver.Members":   "the agent's way to the members of three copies; its result is opaque",
	"raftstore/state.Copies":          "a table of the store, whose record is opaque",
	"raftstore/state.View.Copies":     "reads that table",
	"raftstore/state.MoveBucket":      "a command of the store",
	"raftstore/state.MoveBucket.Type": "each command has it",
	"raftstore/state.NextMove":        "builds that command for the actors and for internal/storage/buckets",
	"raftstore/state.SetCopies":       "a command of the store",
	"raftstore/state.SetCopies.Type":  "each command has it",
	"raftstore/state.ReportCopy":      "a command of the store",
	"raftstore/state.ReportCopy.Type": "each command has it",
}

// exportsWithoutReason is the number of such symbols that released versions have promised without a
// reason. Never raise it.
const exportsWithoutReason = 1242

// functionOrType matches a line of exported.txt that is not a field, a constant or a variable.
var functionOrType = regexp.MustCompile(`^\S+ (func|type|method|pointer method|requires)\b`)

// checkNewExports returns an error unless exactly the allowed number of functions and types outside
// client/ lacks a reason. It gets the lines of the source, and those that exported.txt has.
func checkNewExports(lines, listed []string, reasons map[string]string, allowed int) error {
	var count int
	var unlisted []string
	for _, line := range lines {
		name, _, _ := strings.Cut(line, " ")
		isClient := strings.HasPrefix(name, "client.") || strings.HasPrefix(name, "client/")
		if isClient || !functionOrType.MatchString(line) || strings.TrimSpace(reasons[name]) != "" {
			continue
		}

		count++
		if !slices.Contains(listed, line) {
			unlisted = append(unlisted, name)
		}
	}

	switch {
	case len(unlisted) == 0 && count == allowed:
		return nil
	case len(unlisted) == 0 && count < allowed:
		return fmt.Errorf("fewer symbols lack a reason now: lower exportsWithoutReason to %d", count)
	}

	return fmt.Errorf("got %d exported functions and types outside client/ without a reason, want %d; new or changed: %v. "+
		"Each is a promise: move a new one below an internal/, or add its reason to exportReasons", count, allowed, unlisted)
}

func TestNewExportsOutsideTheClientNeedAReason(t *testing.T) {
	const released = "actors.New func() *Actors"
	reasons := map[string]string{"deploy.Needed": "programs implement it", "deploy.Blank": " "}

	for line, isRefused := range map[string]bool{
		"actors.Start func()":                      true,
		"actors.Actors.Stop pointer method func()": true,
		"deploy.Copy type struct":                  true,
		"deploy.Driver.Stop requires func()":       true,
		"deploy.Blank type int":                    true,
		"deploy/client/kube.New func()":            true,
		"clients.New func()":                       true,
		"deploy.Needed type struct":                false,
		"deploy.Process.Absent field bool":         false,
		"client.Dial func()":                       false,
		"client/objects.Writer type struct":        false,
	} {
		lines := []string{released, line}

		// To list a symbol does not replace its reason.
		for _, listed := range [][]string{{released}, lines} {
			if err := checkNewExports(lines, listed, reasons, 1); (err != nil) != isRefused {
				t.Errorf("%s: got %v, want a refusal: %v", line, err, isRefused)
			}
		}
	}

	if checkNewExports([]string{"actors.Start func()"}, []string{released}, nil, 1) == nil {
		t.Error("got no error for a symbol that replaces a released one, want one")
	}
}

// Otherwise a later symbol could take the place of a removed one.
func TestExportAllowanceFallsWithEachRemovedSymbol(t *testing.T) {
	err := checkNewExports(nil, []string{"actors.New func() *Actors"}, nil, 1)
	if err == nil || !strings.Contains(err.Error(), "lower exportsWithoutReason to 0") {
		t.Errorf("got %v, want the advice to lower the allowance", err)
	}
}

// Otherwise a reason would approve a later symbol of the same name.
func TestExportReasonsNameListedSymbols(t *testing.T) {
	listed, err := os.ReadFile("testdata/exported.txt")
	if err != nil {
		t.Fatal(err)
	}

	for name := range exportReasons {
		if !strings.Contains("\n"+string(listed), "\n"+name+" ") {
			t.Errorf("got a reason for %s, which exported.txt lacks: remove the reason, or list the symbol with -update", name)
		}
	}
}

func TestExportListRefusesANewFunctionDespiteUpdate(t *testing.T) {
	root := t.TempDir()
	if err := os.CopyFS(root, fstest.MapFS{
		"actors/start.go":                         {Data: []byte("package actors\n\nfunc Start() {}\n")},
		"internal/archtest/testdata/exported.txt": {},
	}); err != nil {
		t.Fatal(err)
	}

	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), self, "-test.run=^TestExportedSymbolsAreListed$", "-update")
	cmd.Dir = root + "/internal/archtest"

	if output, err := cmd.CombinedOutput(); err == nil || !strings.Contains(string(output), "[actors.Start]") {
		t.Errorf("got %v and %q, want a refusal that names actors.Start", err, output)
	}
}
