package cli

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
)

// consumeFlags are the flags of consume.
type consumeFlags struct {
	group   string
	tag     string
	dir     string
	command string
	count   int
	options client.Consume
}

func (a *app) consumeCommand() *cobra.Command {
	var o consumeFlags
	cmd := &cobra.Command{
		Use:   "consume SOURCE...",
		Short: "Take each new frame of sources",
		Long: `Take each new frame of sources that were mapped with --groups, and write it to
stdout, one after another, as video tools read them. SOURCE may be a pattern with *
? and [a-z]; sources that are mapped later join by themselves.

Each group gets every frame, and its consumers share them; without --group this command
is a group of its own. A frame is acknowledged when the next one is taken: what a
consumer did not finish goes to another one of its group, at most three times in all.

With --exec the shell runs a command for each frame, which gets the data on stdin and
FRAMEDB_ID, FRAMEDB_SOURCE, FRAMEDB_KEY, FRAMEDB_TIME and FRAMEDB_META in its
environment. When it fails, the frame is given back after a second; after three failures it
is set aside. With -o json the frames are
described, one a line.`,
		Example: "  framedb consume camera-001 | ffplay -f mjpeg -\n" +
			"  framedb consume camera-001 --last 1 --count 1 > now.jpg\n" +
			"  framedb consume 'camera-*' --group recorder --keep-last 3000 --dir /rec\n" +
			"  framedb consume camera-001 --group plates --exec 'alpr - >> plates.txt'",
		Args:              cobra.MinimumNArgs(1),
		ValidArgsFunction: a.completeSources(a.completeSources(nil)),
		RunE: a.run(func(ctx context.Context, s *session, args []string) error {
			o.options.Sources, o.options.Group, o.options.NodeTag = args, wire.GroupName(o.group), wire.NodeTag(o.tag)
			return s.consume(ctx, o)
		}),
	}
	f := cmd.Flags()
	f.StringVar(&o.group, "group", "", "the consumer group (default: a private group)")
	f.IntVar(&o.options.KeepLast, "keep-last", 1, "how many frames of a source may wait for the group; the oldest are dropped")
	f.StringVar(&o.options.Size, "size", "", "the size that is read, WxH (default: the largest)")
	f.IntVar(&o.options.Last, "last", 0, "start with this many earlier frames")
	f.IntVar(&o.count, "count", 0, "exit after this many frames")
	f.BoolVar(&o.options.Spread, "spread", false, "let several consumers of the group have frames of one source at the same time")
	f.DurationVar(&o.options.AckWithin, "ack-within", 0, "after this time on one frame, others of the group take over (default: never)")
	f.StringVar(&o.tag, "node-tag", "", "the node tag to read from (default: that of the agent's node)")
	f.StringVar(&o.dir, "dir", "", "write each frame to a file in this directory, named by its ID")
	f.StringVar(&o.command, "exec", "", "run this shell command for each frame")
	return cmd
}

func (s *session) consume(ctx context.Context, o consumeFlags) error {
	handle, err := s.frameHandler(o)
	if err != nil {
		return err
	}
	consumer, err := s.client.Consume(ctx, o.options)
	if err != nil {
		return err
	}
	defer consumer.Close()
	for _, note := range consumer.Notes() {
		fmt.Fprintln(s.cmd.ErrOrStderr(), "framedb: "+note)
	}
	n := 0
	for frame, err := range consumer.All() {
		if err != nil {
			return err
		}
		if frame.Restarted {
			fmt.Fprintf(s.cmd.ErrOrStderr(), "framedb: the group was made anew: frames before %s may be missing\n", frame.ID)
		}
		if frame.Dropped > 0 && o.options.KeepLast > 1 {
			fmt.Fprintf(s.cmd.ErrOrStderr(), "framedb: frames dropped before %s: %d\n", frame.ID, frame.Dropped)
		}
		switch err := handle(ctx, frame); {
		case errors.Is(err, errGivenBack):
			if err := frame.Nack(ctx); err != nil {
				return err
			}
			continue
		case err != nil:
			return err // the frame goes back
		}
		if n++; n == o.count {
			return frame.Ack(ctx)
		}
	}
	return nil
}

// errGivenBack is returned by a handler that did not finish a frame.
var errGivenBack = errors.New("the frame was given back")

// frameHandler is what is done with each frame.
func (s *session) frameHandler(o consumeFlags) (func(context.Context, *client.Frame) error, error) {
	switch {
	case s.cmd.Flags().Changed("count") && o.count < 1:
		return nil, usagef(s.cmd, "--count must be at least 1")
	case o.options.KeepLast < 1:
		return nil, usagef(s.cmd, "--keep-last must be at least 1: always the newest frame")
	case o.dir != "" && o.command != "":
		return nil, usagef(s.cmd, "give --dir or --exec, not both")
	case o.dir != "":
		return func(_ context.Context, f *client.Frame) error { return s.keepFrame(o.dir, f) }, os.MkdirAll(o.dir, 0o777)
	case o.command != "":
		return func(ctx context.Context, f *client.Frame) error { return s.execFrame(ctx, o.command, f) }, nil
	case s.json():
		return func(_ context.Context, f *client.Frame) error { return s.describe(f) }, nil
	case s.terminal(s.out):
		return nil, usagef(s.cmd, "frames are binary: send them to a program or a file, or give --dir, --exec or -o json")
	}
	return func(_ context.Context, f *client.Frame) error {
		_, err := s.out.Write(f.Data)
		return err
	}, nil
}

func (s *session) describe(f *client.Frame) error {
	line, err := json.Marshal(f)
	if err == nil {
		_, err = fmt.Fprintln(s.out, string(line))
	}
	return err
}

// keepFrame writes a frame to a file, which is there whole or not at all. One that
// comes again replaces itself.
func (s *session) keepFrame(dir string, f *client.Frame) error {
	name := filepath.Join(dir, f.ID+"."+extension(f.Format))
	temporary, err := os.CreateTemp(dir, ".frame-*")
	if err != nil {
		return err
	}
	_, err = temporary.Write(f.Data)
	err = errors.Join(err, temporary.Chmod(0o644), temporary.Close())
	if err == nil {
		err = os.Rename(temporary.Name(), name)
	}
	if err != nil {
		os.Remove(temporary.Name())
		return fmt.Errorf("keep frame %s: %w", f.ID, err)
	}
	return s.describeFile(name, f)
}

func (s *session) describeFile(name string, f *client.Frame) error {
	if s.json() {
		return s.describe(f)
	}
	_, err := fmt.Fprintln(s.out, name)
	return err
}

func extension(format string) string {
	if format == "jpeg" {
		return "jpg"
	}
	return cmp.Or(format, "bin")
}

const (
	// notExecuted, and the next one, are the exit codes by which a shell says that it could
	// not run a command.
	notExecuted = 126
	// execPause is how long a command rests that failed: what it needs may come back.
	execPause = time.Second
	// execEnd is how long a command has to end when it is interrupted.
	execEnd = 5 * time.Second
)

// execFrame runs the command in a process group of its own, which ends as a whole.
func (s *session) execFrame(ctx context.Context, command string, f *client.Frame) error {
	cmd := exec.CommandContext(ctx, "sh", "-c", command)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = bytes.NewReader(f.Data), s.out, s.cmd.ErrOrStderr()
	cmd.Env = append(os.Environ(), "FRAMEDB_ID="+f.ID, "FRAMEDB_SOURCE="+string(f.Source), "FRAMEDB_KEY="+f.Key,
		"FRAMEDB_TIME="+strconv.FormatFloat(float64(f.Time.UnixMilli())/1000, 'f', 3, 64), "FRAMEDB_META="+string(f.Meta))
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	cmd.WaitDelay = execEnd
	err := cmd.Run()
	if ctx.Err() != nil {
		return ctx.Err()
	}
	exit, failed := errors.AsType[*exec.ExitError](err)
	switch {
	case !failed:
		return err
	case exit.ExitCode() == notExecuted || exit.ExitCode() == notExecuted+1:
		return fmt.Errorf("the shell cannot run the command of --exec: %w", err)
	}
	fmt.Fprintf(s.cmd.ErrOrStderr(), "framedb: frame %s is given back: %v\n", f.ID, exit)
	select {
	case <-time.After(execPause):
	case <-ctx.Done():
	}
	return errGivenBack
}
