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
	formats := regexp.MustCompile(`(?m)^\| (\d+) \|`).FindAllStringSubmatch(string(page), -1)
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

func TestHelpBeginsWithFilesAndEndsWithLowerLevels(t *testing.T) {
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

	got := strings.Join(slices.Concat(names[:3], []string{"..."}, names[len(names)-6:]), " ")
	if want := "bucket job object ... frame ingestion lease resolve source storage"; got != want {
		t.Errorf("got %s, want %s; each command needs a heading in cli/internal/command/root.go", got, want)
	}
}
