package agent

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/framedb/framedb/agent/cli"
)

func TestVersionNamesTheDataFormatOfTheManual(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../docs/upgrading.md")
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
