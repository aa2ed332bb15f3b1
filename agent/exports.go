package agent

import (
	"log/slog"
	"os"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/framedb/framedb/agent/internal/commands"
	"github.com/framedb/framedb/agent/internal/config"
	"github.com/framedb/framedb/internal/feature"
)

// Config is the agent's configuration. docs/configuration.md describes its keys.
type Config = config.Config

// Load merges the file, the environment and the flags that were set. It then fills in
// defaults and validates the result. environ has the format of os.Environ.
//
// Errors: ErrInvalidArgument with the key in Field.
func Load(flags *pflag.FlagSet, environ []string) (Config, error) { return config.Load(flags, environ) }

// NewLogger makes the agent's logger from the configuration.
func NewLogger(c Config, w *os.File) *slog.Logger { return config.NewLogger(c, w) }

// Command is `framedb agent`.
func Command() *cobra.Command { return commands.Agent(Run, version) }

// CertsCommand is `framedb certs`.
func CertsCommand() *cobra.Command { return commands.Certs() }

// DeployCommand is `framedb deploy`.
func DeployCommand() *cobra.Command { return commands.Deploy() }

// DoctorCommand is `framedb doctor`.
func DoctorCommand() *cobra.Command { return commands.Doctor() }

// ForwardCommand is `framedb forward`.
func ForwardCommand() *cobra.Command { return commands.Forward() }

// RecoverCommand is `framedb raft recover`.
func RecoverCommand() *cobra.Command { return commands.Recover() }

// AddCommands adds this package's commands to the tree of cli.NewRoot, and the data format and the commit to its version.
func AddCommands(root *cobra.Command) {
	if root.Version != "" {
		describeBuild(root, build{Version: root.Version, Commit: commit, DataFormat: feature.Format})
	}
	root.AddCommand(Command(), ForwardCommand(), DoctorCommand(), CertsCommand(), DeployCommand())
	commands.AddTransfer(root)
	if raft, _, err := root.Find([]string{"raft"}); err == nil {
		raft.AddCommand(RecoverCommand())
	}
}
