package agent

import (
	"log/slog"
	"os"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/framedb/framedb/agent/cli/local"
	"github.com/framedb/framedb/agent/config"
	"github.com/framedb/framedb/internal/lib/feature"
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
func Command() *cobra.Command { return local.Agent(Run, version) }

// CertsCommand is `framedb certs`.
func CertsCommand() *cobra.Command { return local.Certs() }

// DeployCommand is `framedb deploy`.
func DeployCommand() *cobra.Command { return local.Deploy() }

// DoctorCommand is `framedb doctor`.
func DoctorCommand() *cobra.Command { return local.Doctor() }

// ForwardCommand is `framedb forward`.
func ForwardCommand() *cobra.Command { return local.Forward() }

// RecoverCommand is `framedb raft recover`.
func RecoverCommand() *cobra.Command { return local.Recover() }

// AddCommands adds this package's commands to the tree of cli.NewRoot, and the data format and the commit to its version.
func AddCommands(root *cobra.Command) {
	if root.Version != "" {
		describeBuild(root, build{Version: root.Version, Commit: commit, DataFormat: feature.Format})
	}
	root.AddCommand(Command(), ForwardCommand(), DoctorCommand(), CertsCommand(), DeployCommand())
	local.AddTransfer(root)
	if raft, _, err := root.Find([]string{"raft"}); err == nil {
		raft.AddCommand(RecoverCommand())
	}
}
