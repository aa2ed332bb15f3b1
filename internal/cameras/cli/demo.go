package cli

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/demo"
)

func demoCommand(a *command.App) *cobra.Command {
	o := demo.Defaults()
	var part demo.Part
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "Run a demonstration: write real frames, consume and check them",
		Long: `Run a demonstration. A writer stores JPEG frames, and two consumer groups of two
consumers each take them and check every byte; each is a process of its own. One
consumer is killed (SIGKILL) in the middle while it holds a frame. At the end no
frame may be lost, changed or left over, or the exit code is 1. The same frames go
through plain Redis in the same run, to compare how long they take.

The demo creates a cluster and a mapping unless they exist, and keeps them with the
last frame for you to inspect. --keep=false removes what it created.`,
		Example: "  framedb demo\n  framedb demo --input ~/pictures --fps 10",
		RunE: a.Run(func(ctx context.Context, s *command.Session, _ []string) error {
			if part.Role != "" {
				part.Source, part.NodeTag, part.Input, part.Frames, part.FPS = o.Source, o.NodeTag, o.Input, o.Frames, o.FPS
				return demo.Play(ctx, s.Config(), part, s.Cmd.InOrStdin(), s.Out)
			}
			return runDemo(ctx, s, o)
		}),
	}
	f := cmd.Flags()
	f.StringVar(&o.Input, "input", "", "a directory of your own .jpg files; each frame gets a 20-byte comment with its number (default: generated pictures)")
	f.IntVar(&o.Frames, "frames", o.Frames, "number of frames to write")
	f.IntVar(&o.FPS, "fps", o.FPS, "frames per second")
	f.IntVar(&o.Replicas, "replicas", o.Replicas, "number of members, if the cluster is created")
	f.StringVar((*string)(&o.Cluster), "cluster", string(o.Cluster), "the cluster")
	f.StringVar((*string)(&o.Source), "source", string(o.Source), "the source")
	f.StringVar((*string)(&o.NodeTag), "node-tag", "", "node tag for a new cluster (default: first tag of the agent's node)")
	f.BoolVar(&o.Keep, "keep", o.Keep, "keep the cluster and the mapping afterwards")
	// For the processes that the demo starts; see demo.Part.
	f.StringVar((*string)(&part.Role), "role", "", "which program of the demo this is")
	f.Uint64Var(&part.Run, "run", 0, "the run that it belongs to")
	f.StringVar((*string)(&part.Group), "group", "", "its consumer group")
	f.IntVar(&part.Index, "index", 0, "index of this consumer in its group")
	for _, name := range []string{"role", "run", "group", "index"} {
		command.Must(f.MarkHidden(name))
	}
	command.Must(cmd.MarkFlagDirname("input"))
	command.Must(cmd.RegisterFlagCompletionFunc("cluster", a.CompleteClusters(-1)))
	command.Must(cmd.RegisterFlagCompletionFunc("node-tag", a.CompleteTags))
	return cmd
}

func runDemo(ctx context.Context, s *command.Session, o demo.Options) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	o.Command, o.Program = s.CommandLine(), []string{self, "demo"}
	if s.Addr != "" {
		// The programs inherit it. All users can read a command line, and the address may have a token.
		if err := os.Setenv(client.EnvAddr, s.Addr); err != nil {
			return err
		}
	}
	bar := s.Progress("frames")
	o.Note = func(line string) {
		bar.Finish()
		s.Note("%s", line)
	}
	o.Progress = func(written, received, total int) {
		bar.Set(written, total, fmt.Sprintf("written, %d received", received))
	}
	report, err := demo.Run(ctx, s.Config(), o)
	bar.Finish()
	if report.Frames == 0 && err != nil {
		if errors.Is(err, wire.ErrForbidden) {
			return fmt.Errorf("%w (the demo goes to Redis directly: run it on a node, as root or as the agent's user)", err)
		}
		return err
	}
	printed := s.Print(report, func() {
		fmt.Fprintln(s.Out)
		report.Print(s.Out)
	})
	return errors.Join(err, report.Err(), printed)
}
