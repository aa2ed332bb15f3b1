package agent

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/agent/cli"
)

func TestVersionNamesTheDataFormatOfTheManual(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../docs/operations/upgrading.md")
	if err != nil {
		t.Fatal(err)
	}
	table, _, _ := strings.Cut(string(page), "## Older stored data")
	formats := regexp.MustCompile(`(?m)^\| (\d+) \|`).FindAllStringSubmatch(table, -1)
	want := "framedb version v1.2.3 (data format " + formats[len(formats)-1][1] + ")\n"
	for _, arg := range []string{"version", "--version"} {
		root := cli.NewRoot("v1.2.3")
		AddCommands(root)
		var out strings.Builder
		root.SetOut(&out)
		root.SetArgs([]string{arg})
		if err := root.Execute(); err != nil || out.String() != want {
			t.Errorf("%s prints %q, %v; want %q", arg, out.String(), err, want)
		}
	}
}

func TestVersionNamesTheCommitAndTakesJSON(t *testing.T) {
	t.Parallel()
	for args, want := range map[string]string{
		"version":         "framedb version v1.2.3 (data format 8), commit 0123456789ab\n",
		"version -o json": `{"version":"v1.2.3","commit":"0123456789abcdef","data_format":8}` + "\n",
	} {
		root := cli.NewRoot("v1.2.3")
		describeBuild(root, build{Version: "v1.2.3", Commit: "0123456789abcdef", DataFormat: 8})

		var out strings.Builder
		root.SetOut(&out)
		root.SetArgs(strings.Fields(args))
		if err := root.Execute(); err != nil || out.String() != want {
			t.Errorf("%s: got %q and %v, want %q", args, out.String(), err, want)
		}
	}
}

func TestHelpBeginsWithTheStoreAndEndsWithLowerLevels(t *testing.T) {
	t.Parallel()
	root := cli.NewRoot("")
	AddCommands(root)
	var out strings.Builder
	root.SetOut(&out)
	root.SetArgs([]string{"--help"})
	if code := cli.Execute(t.Context(), root); code != 0 {
		t.Fatalf("got the exit code %d, want 0", code)
	}

	_, list, _ := strings.Cut(out.String(), "framedb [command]\n")
	var names []string
	for _, match := range regexp.MustCompile(`(?m)^  (\w+) `).FindAllStringSubmatch(list, -1) {
		names = append(names, match[1])
	}

	got := strings.Join(slices.Concat(names[:7], []string{"..."}, names[len(names)-3:]), " ")
	if want := "bucket cluster ingestion instance object source storage ... frame lease resolve"; got != want {
		t.Errorf("got %s, want %s; each command needs a heading in cli/command/root.go", got, want)
	}
}

func TestGuessedCommandsNameOnesThatExist(t *testing.T) {
	t.Parallel()
	for guess, want := range map[string]string{
		"members": "node list", "leader": "raft status", "nodes": "node list", "ls": "object ls", "put": "object put",
		"get": "object get", "mapping": "source list", "describe": "cluster info", "server": "agent", "ui": "open",
	} {
		root := cli.NewRoot("")
		AddCommands(root)
		var out strings.Builder
		root.SetErr(&out)
		root.SetArgs([]string{guess})
		code := cli.Execute(t.Context(), root)

		advice := regexp.MustCompile(`did you mean (` + want + `.*)\?`).FindStringSubmatch(out.String())
		if code != 2 || advice == nil {
			t.Fatalf("%s: got exit code %d and %q, want 2 and %q", guess, code, &out, want)
		}
		for line := range strings.SplitSeq(advice[1], " or ") {
			if _, rest, err := root.Find(strings.Fields(line)); err != nil || len(rest) > 0 {
				t.Errorf("%s: got the advice %q, want a command", guess, line)
			}
		}
	}
}
