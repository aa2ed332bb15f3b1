package local

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/config"
	"github.com/framedb/framedb/agent/personal/launcher"
	"github.com/framedb/framedb/internal/lib/personal"
)

// serveTemporary is `framedb agent temporary`. It prints its socket, and ends when its standard input has a byte or ends.
func serveTemporary(run RunAgent) *cobra.Command {
	return &cobra.Command{
		Use:    "temporary",
		Short:  "Be the agent of one program, and leave nothing behind (started by a job with checkpoint_dir)",
		Hidden: true,
		Args:   cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			// A scheduler signals all processes of a task, and the program needs its agent to confirm its last answers.
			signal.Ignore(syscall.SIGHUP, syscall.SIGINT, syscall.SIGTERM, syscall.SIGPIPE)

			home, err := launcher.MakeTemporary()
			if err != nil {
				return err
			}

			err = runAttached(cmd, run, home)
			return errors.Join(err, launcher.RemoveTemporary(home))
		},
	}
}

func runAttached(cmd *cobra.Command, run RunAgent, home personal.Home) error {
	cfg, err := claimHome(cmd, home)
	if err != nil {
		return err
	}
	config.ExtraOf(&cfg).Attached = true

	ctx, stop := context.WithCancel(cmd.Context())
	defer stop()

	// Nothing can interrupt this read, so the goroutine may last as long as the process.
	go func() {
		cmd.InOrStdin().Read(make([]byte, 1))
		stop()
	}()

	return run(ctx, cfg, slog.New(slog.DiscardHandler), func(config.Config) { fmt.Fprintln(cmd.OutOrStdout(), home.Socket()) })
}
