package local

import (
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/config"
	"github.com/framedb/framedb/agent/personal/launcher"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/personal"
)

// withHome returns the RunE of a command that concerns only the personal agent.
func withHome(f func(*cobra.Command, personal.Home) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, _ []string) error {
		if addr, _ := cmd.Flags().GetString("addr"); addr != "" && addr != personal.Addr {
			return wire.InField("addr", wire.Errorf(wire.CodeInvalidArgument,
				"this command is only for your personal agent: leave --addr out. Any other agent runs until SIGINT or SIGTERM"))
		}

		home, err := personal.FindHome()
		if err != nil {
			return err
		}
		return f(cmd, home)
	}
}

// startPersonal is `framedb agent start`. Clients of all versions run it, and read its output.
func startPersonal(version string) *cobra.Command {
	return &cobra.Command{
		Use:   "start",
		Short: "Start your personal agent unless it runs, and print the path of its socket",
		Long: `Start your personal agent unless it runs, and print the path of its socket.

A job on a directory and the address personal do this by themselves. The agent keeps
its data in $XDG_DATA_HOME/framedb, by default ~/.local/share/framedb. It exits after
15 minutes without a client, a camera or a recording. An open web UI is a client.
To delete all results, stop the agent and remove that directory.

The agent reads no configuration, and no other agent can join it. Each directory of
your jobs gets a bucket, whose folder d/ links the files. Cameras work too, once Redis
and ffmpeg are installed. After damage, framedb --addr personal status names the repair.`,
		Args: cobra.NoArgs,
		RunE: withHome(func(cmd *cobra.Command, home personal.Home) error {
			if err := launcher.Start(cmd.Context(), home, version); err != nil {
				return err
			}

			_, err := fmt.Fprintln(cmd.OutOrStdout(), home.Socket())
			return err
		}),
	}
}

func stopPersonal() *cobra.Command {
	return &cobra.Command{
		Use:   "stop",
		Short: "Stop your personal agent; its data stays",
		Long:  "Stop your personal agent; its data stays.\n\nThe next program that needs it starts it again, and so does a job that is still running.",
		Args:  cobra.NoArgs,
		RunE: withHome(func(cmd *cobra.Command, home personal.Home) error {
			wasRunning, err := launcher.Stop(cmd.Context(), home)
			if err != nil {
				return err
			}

			text := "the personal agent is not running"
			if wasRunning {
				text = "the personal agent has stopped"
			}
			_, err = fmt.Fprintln(cmd.OutOrStdout(), text)
			return err
		}),
	}
}

func servePersonal(run RunAgent) *cobra.Command {
	return &cobra.Command{
		Use:    launcher.ServeCommand,
		Short:  "Be the personal agent (started by framedb agent start)",
		Hidden: true,
		Args:   cobra.NoArgs,
		RunE: withHome(func(cmd *cobra.Command, home personal.Home) error {
			cfg, err := claimHome(cmd, home)
			if err != nil {
				return err
			}

			signal.Ignore(syscall.SIGHUP)
			return run(cmd.Context(), cfg, config.NewLogger(cfg, os.Stderr), nil)
		}),
	}
}

// claimHome makes this process the agent of a home, and returns its configuration.
func claimHome(cmd *cobra.Command, home personal.Home) (config.Config, error) {
	if err := launcher.Claim(home); err != nil {
		return config.Config{}, err
	}

	cfg, err := config.LoadPersonal(home)
	if err == nil {
		config.ExtraOf(&cfg).Forwarder, err = forwarderProgram(cmd.Root())
	}
	return cfg, err
}
