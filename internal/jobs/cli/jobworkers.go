package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/signal"
	"regexp"
	"slices"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/internal/jobs/jobexec"
)

const jobWorkersHelp = `Start copies of a program that runs a job, such as one for each GPU.

Each copy gets its share of the --gpus in CUDA_VISIBLE_DEVICES, and a share of the cores
in OMP_NUM_THREADS, unless that is set. Its lines begin with its number.

A copy is restarted if a signal has killed it, or if it has stopped as broken, as
long as any copy returns results. The command ends when all copies have, with the exit
code 1 if one has failed. Ctrl-C, SIGTERM and --timeout send SIGTERM to the copies,
which then store their finished results.`

const maxCopies = 1024

// gpuName matches an index, or a UUID such as GPU-8932f937 or MIG-GPU-8932f937/1/0.
var gpuName = regexp.MustCompile(`^(\d{1,3}|(GPU|MIG)-[-\w/]{1,100})$`)

func jobWorkers(a *command.App) *cobra.Command {
	copies := &jobexec.Copies{Pause: 250 * time.Millisecond}
	cmd := &cobra.Command{
		Use:     "workers -- COMMAND...",
		Short:   "Start copies of a program that runs a job, such as one for each GPU",
		Long:    jobWorkersHelp,
		Example: "  framedb job workers -n 4 --gpus 0,1,2,3 -- python embed.py",
		Args:    cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			program, err := parseCopies(cmd, args, copies)
			if err != nil {
				return command.Usage(cmd, err)
			}
			return runCopies(a, cmd, copies, program)
		},
	}

	cmd.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		if cmd.Flags().NArg() > 0 {
			err = fmt.Errorf("%w: put -- before the command", err)
		}
		return command.FlagError(cmd, err)
	})

	f := cmd.Flags()
	f.IntVarP(&copies.Count, "copies", "n", 0, "how many copies run (default: one for each of the --gpus, or 1)")
	f.StringSliceVar(&copies.GPUs, "gpus", nil, "the GPUs to divide among the copies, such as 0,1,2,3")
	return cmd
}

func parseCopies(cmd *cobra.Command, args []string, copies *jobexec.Copies) (*jobexec.Command, error) {
	if !cmd.Flags().Changed("copies") {
		copies.Count = cmp.Or(len(copies.GPUs), 1)
	}
	bad := slices.IndexFunc(copies.GPUs, func(name string) bool { return !gpuName.MatchString(name) })

	switch {
	case cmd.ArgsLenAtDash() != 0 || len(args) == 0:
		return nil, errors.New("give --, and then the command")
	case copies.Count < 1 || copies.Count > maxCopies:
		return nil, fmt.Errorf("--copies %d: give 1 to %d", copies.Count, maxCopies)
	case bad >= 0:
		return nil, fmt.Errorf("--gpus %.100q: give indexes such as 0,1, or the UUIDs that nvidia-smi -L shows", copies.GPUs[bad])
	}
	return jobexec.New(args, "")
}

// runCopies needs no agent: the copies may name their own, and wait for it.
func runCopies(a *command.App, cmd *cobra.Command, copies *jobexec.Copies, program *jobexec.Command) error {
	ctx, stop := context.WithCancel(cmd.Context())
	defer stop()
	if a.Timeout > 0 {
		ctx, stop = context.WithTimeout(ctx, a.Timeout)
		defer stop()
	}

	// A closed terminal would otherwise kill this process with its copies, which would blame the objects in work.
	if !signal.Ignored(syscall.SIGHUP) {
		ctx, stop = signal.NotifyContext(ctx, syscall.SIGHUP)
		defer stop()
	}

	if a.Addr != "" {
		copies.Env = []string{client.EnvAddr + "=" + a.Addr}
	}
	copies.Stdout, copies.Stderr = cmd.OutOrStdout(), cmd.ErrOrStderr()
	return copies.Run(ctx, program)
}
