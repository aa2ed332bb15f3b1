package cli

import (
	"context"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/clusters"
	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/agent/cli/sources"
	"github.com/framedb/framedb/agent/cli/storage"
	cameracli "github.com/framedb/framedb/internal/cameras/cli"
	jobcli "github.com/framedb/framedb/internal/jobs/cli"
)

// NewRoot builds the command tree, without the agent's own command.
func NewRoot(version string) *cobra.Command {
	return newRoot(&command.App{Program: os.Args[0], Terminal: command.IsTerminal}, version)
}

func newRoot(a *command.App, version string) *cobra.Command {
	return command.NewTree(a, version, addCommands)
}

// addCommands adds the store's subjects, the commands that span them, and the wings.
func addCommands(a *command.App, root *cobra.Command) {
	clusters.AddCommands(a, root)
	storage.AddCommands(a, root)
	sources.AddCommands(a, root)
	addTokenCommands(a, root)
	root.AddCommand(statusCommand(a), exportCommand(a), applyCommand(a), openCommand(a), versionCommand())

	cameracli.AddCommands(a, root)
	jobcli.AddCommands(a, root)
}

func versionCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Show this program's version and data format",
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, err := fmt.Fprintln(cmd.OutOrStdout(), cmd.Root().Name(), "version", cmd.Root().Version)
			return err
		},
	}
}

// Execute runs the command line of the process, prints what went wrong to
// stderr and returns the exit code. Call it once for a root.
func Execute(ctx context.Context, root *cobra.Command) int { return command.Execute(ctx, root) }
