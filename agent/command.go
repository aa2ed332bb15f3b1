package agent

import (
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"
)

// Command is `framedb agent`.
func Command() *cobra.Command {
	var checkOnly bool
	cmd := &cobra.Command{
		Use:   "agent",
		Short: "Run the agent of this node",
		Long: `Run the agent of this node until SIGINT or SIGTERM.

Settings come from the configuration file (YAML), the environment (FRAMEDB_ and
the key in upper case) and the flags below. Flags override the environment,
which overrides the file. SIGHUP is ignored: restart the agent to apply changes.`,
		Example: `  framedb agent --dev                        # one node for trying things out
  framedb agent --config /etc/framedb.yaml --check`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg, err := Load(cmd.Flags(), os.Environ())
			if err != nil {
				return err
			}
			if cfg.forwarder, err = forwarderProgram(cmd.Root()); err != nil {
				return err
			}
			if checkOnly {
				return check(cmd.OutOrStdout(), cfg)
			}
			signal.Ignore(syscall.SIGHUP) // sent when the terminal closes; there is no reload
			return Run(cmd.Context(), cfg, NewLogger(cfg, os.Stderr), nil)
		},
	}
	Flags(cmd.Flags())
	cmd.Flags().BoolVar(&checkOnly, "check", false, "validate and print the effective configuration, then exit")
	return cmd
}

// AddCommands adds this package's commands to the tree of cli.NewRoot.
func AddCommands(root *cobra.Command) {
	root.AddCommand(Command(), ForwardCommand(), DoctorCommand(), CertsCommand(), DeployCommand())
	if raft, _, err := root.Find([]string{"raft"}); err == nil {
		raft.AddCommand(RecoverCommand())
	}
}
