package agent

import (
	"cmp"
	"encoding/json"
	"fmt"
	"runtime/debug"
	"strings"

	"github.com/spf13/cobra"
)

// version is set by the linker. Otherwise it is the module version from go install.
var version string

// commit is set by the linker, if the build has had a checkout.
var commit string

func init() {
	if info, ok := debug.ReadBuildInfo(); ok && strings.HasPrefix(info.Main.Version, "v") {
		version = cmp.Or(version, info.Main.Version)
	}
	version = cmp.Or(version, "dev")
}

// Version returns the version of this build.
func Version() string { return version }

// build is the output of `framedb version -o json`.
type build struct {
	Version    string `json:"version"`
	Commit     string `json:"commit,omitempty"`
	DataFormat int    `json:"data_format"`
}

// describeBuild makes --version and the command version print a build.
func describeBuild(root *cobra.Command, b build) {
	root.Version += fmt.Sprintf(" (data format %d)", b.DataFormat)
	if b.Commit != "" {
		root.Version += fmt.Sprintf(", commit %.12s", b.Commit)
	}

	cmd, _, err := root.Find([]string{"version"})
	if err != nil || cmd == root {
		return
	}

	printText := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if output := cmd.Flag("output"); output != nil && output.Value.String() == "json" {
			return json.NewEncoder(cmd.OutOrStdout()).Encode(b)
		}
		return printText(cmd, args)
	}
}
