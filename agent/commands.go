package agent

import (
	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/local"
	"github.com/framedb/framedb/internal/lib/feature"
)

// AddCommands adds the commands that work on this machine to the tree of cli.NewRoot,
// and the data format and the commit to its version.
func AddCommands(root *cobra.Command) {
	if root.Version != "" {
		describeBuild(root, build{Version: root.Version, Commit: commit, DataFormat: feature.Format})
	}
	root.AddCommand(local.Agent(Run, version), local.Forward(), local.Doctor(addCamerasToDoctor), local.Certs(), local.Deploy())
	local.AddTransfer(root)
	if raft, _, err := root.Find([]string{"raft"}); err == nil {
		raft.AddCommand(local.Recover())
	}
}
