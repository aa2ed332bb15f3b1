// Package local has the commands that need the agent's configuration, its data directory
// or the manifests. All others are in package cli.
package local

import (
	"context"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/config"
)

// RunAgent is agent.Run.
type RunAgent func(context.Context, config.Config, *slog.Logger, func(config.Config)) error

// Agent is `framedb agent`, which calls run with the loaded configuration. version is that of this program.
func Agent(run RunAgent, version string) *cobra.Command {
	var checkOnly bool
	cmd := &cobra.Command{
		Use:   "agent",
		Short: "Run the agent of this node",
		Long: `Run the agent of this node until SIGINT or SIGTERM.

Settings come from the configuration file (YAML), the environment (FRAMEDB_ and
the key in upper case) and the flags below. Flags override the environment,
which overrides the file. SIGHUP is ignored: restart the agent to apply changes.`,
		Example: `  framedb agent --dev --data-dir ~/framedb   # one node for trying things out
  framedb agent --dev                        # the same, but it deletes all results when it stops
  framedb agent --config /etc/framedb.yaml --check`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg, err := config.Load(cmd.Flags(), os.Environ())
			if err != nil {
				return err
			}
			if config.ExtraOf(&cfg).Forwarder, err = forwarderProgram(cmd.Root()); err != nil {
				return err
			}
			if checkOnly {
				return check(cmd.OutOrStdout(), cfg)
			}
			config.ExtraOf(&cfg).NotifySocket = os.Getenv("NOTIFY_SOCKET")
			signal.Ignore(syscall.SIGHUP) // sent when the terminal closes; there is no reload
			return run(cmd.Context(), cfg, config.NewLogger(cfg, os.Stderr), nil)
		},
	}
	cmd.AddCommand(startPersonal(version), stopPersonal(), servePersonal(run), serveTemporary(run))
	config.Flags(cmd.Flags())
	cmd.Flags().BoolVar(&checkOnly, "check", false, "validate and print the effective configuration, then exit")
	return cmd
}
