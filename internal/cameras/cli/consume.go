package cli

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/rawjpeg"
	"github.com/framedb/framedb/internal/lib/destination"
	"github.com/framedb/framedb/internal/lib/retry"
)

// consumeFlags are the flags of consume.
type consumeFlags struct {
	group   string
	tag     string
	dir     string
	command string
	count   int
	jpeg    bool
	options client.Consume
}

func consumeCommand(a *command.App) *cobra.Command {
	var o consumeFlags
	cmd := &cobra.Command{
		Use:   "consume SOURCE...",
		Short: "Receive each new frame of one or more sources",
		Long: `Receive each new frame of sources that were mapped with --groups, and write the frames
to stdout as a stream for video tools. SOURCE may be a pattern with *, ? and [a-z],
which also matches sources that are mapped later.

Each group gets every frame, and its consumers share them. Without --group, the command
uses a private group. Taking a frame acknowledges the previous one. A frame that is not
acknowledged is redelivered within the group, up to three deliveries in total. A delivery
does not count if the command ends on SIGINT or SIGTERM, or cannot write its output.

A named group takes the settings that are given, and keeps its others. While it has consumers
with other settings, the command waits for them to stop.

With --exec, the shell runs a command for each frame, with the data on stdin and
FRAMEDB_ID, FRAMEDB_SOURCE, FRAMEDB_ORIGIN, FRAMEDB_KEY, FRAMEDB_TIME and FRAMEDB_META in the
environment. If the command fails, the frame is redelivered after a second, and then
after two. After three failures it counts as failed. With -o json, each line describes one frame.

With --exec and --forward, the group is a stage. What the command prints is JSON, which is merged
into the frame's meta, and the frame is forwarded to the source GROUP.ORIGIN. If it prints nothing,
the frame is only acknowledged.

With --until-end, the command exits when each source has had the end of a run, such as the
last frame of framedb ingest VIDEO. The exit code is 1 if a run has failed.`,
		Example: "  framedb consume camera-001 --jpeg | ffplay -f mjpeg -\n" +
			"  framedb consume camera-001 --jpeg --last 1 --count 1 > now.jpg\n" +
			"  framedb consume 'camera-*' --group recorder --keep-last 3000 --dir /rec\n" +
			"  framedb consume clip --group detector --until-end --dir out\n" +
			"  framedb consume camera-001 --jpeg --group plates --exec 'alpr - >> plates.txt'",
		ValidArgsFunction: a.CompleteSources(a.CompleteSources(nil)),
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) error {
			o.options.Sources, o.options.Group, o.options.NodeTag = args, wire.GroupName(o.group), wire.NodeTag(o.tag)
			return consumeFrames(ctx, s, o)
		}),
	}
	f := cmd.Flags()
	f.StringVar(&o.group, "group", "", "the consumer group (default: a private group)")
	f.IntVar(&o.options.KeepLast, "keep-last", 0, "how many frames of a source may wait for the group; the oldest are dropped (default: the group's, or 1)")
	f.StringVar(&o.options.Size, "size", "", "the size to read, WxH (default: the largest)")
	f.IntVar(&o.options.Last, "last", 0, "start with this many earlier frames")
	f.IntVar(&o.count, "count", 0, "exit after this many frames")
	f.BoolVar(&o.options.UntilEnd, "until-end", false, "exit when each source has had the end of a run")
	f.BoolVar(&o.options.Spread, "spread", false, "let several consumers of the group process frames of one source concurrently")
	f.BoolVar(&o.options.Forward, "forward", false, "forward each frame, with the output of --exec as its meta")
	f.DurationVar(&o.options.AckWithin, "ack-within", 0, "redeliver a frame to another consumer if it is not acknowledged in this time (default: never)")
	f.StringVar(&o.tag, "node-tag", "", "the node tag to read from (default: all tags, one copy of each source)")
	f.BoolVar(&o.jpeg, "jpeg", false, "turn raw pixels into JPEGs, with the ffmpeg in PATH")
	f.StringVar(&o.dir, "dir", "", "write each frame to a file in this directory, named by its ID")
	f.StringVar(&o.command, "exec", "", "run this shell command for each frame")
	return cmd
}

func consumeFrames(ctx context.Context, s *command.Session, o consumeFlags) error {
	handle, err := frameHandler(s, o)
	if err != nil {
		return err
	}
	o.options.NoSpread = s.Cmd.Flags().Changed("spread") && !o.options.Spread
	o.options.OnNote = func(note string) { fmt.Fprintln(s.Cmd.ErrOrStderr(), "framedb: "+note) }
	if o.jpeg {
		pictures := new(rawjpeg.Pool).Open()
		defer pictures.Close()
		handle = withJPEGs(pictures, handle)
	}
	consumer, err := s.Client.Consume(ctx, o.options)
	if err != nil {
		return err
	}
	defer consumer.Close()
	n := 0
	for frame, err := range consumer.All() {
		if err != nil {
			return err
		}
		if frame.Restarted {
			fmt.Fprintf(s.Cmd.ErrOrStderr(), "framedb: the group has restarted, or its source was interrupted: frames before %s may be missing\n", frame.ID)
		}
		if frame.Dropped > 0 && (consumer.KeepLast() > 1 || o.options.UntilEnd) { // otherwise it asks for the newest frame only
			fmt.Fprintf(s.Cmd.ErrOrStderr(), "framedb: frames dropped before %s: %d\n", frame.ID, frame.Dropped)
		}
		if frame.DroppedBefore > 0 && (consumer.KeepLast() > 1 || o.options.UntilEnd) {
			fmt.Fprintf(s.Cmd.ErrOrStderr(), "framedb: frames dropped by earlier stages before %s: %d\n", frame.ID, frame.DroppedBefore)
		}
		switch err := handle(ctx, frame); {
		case errors.Is(err, errRedeliver):
			if err := frame.NackWithReason(ctx, err); err != nil {
				return err
			}
			continue
		case err != nil:
			frame.Release(ctx) // the frame is not at fault; on failure, Close returns it
			return err
		}
		if n++; n == o.count {
			return frame.Ack(ctx)
		}
		if ctx.Err() != nil { // the loop would return the finished frame
			return cmp.Or(frame.Ack(ctx), ctx.Err())
		}
	}
	return nil
}

// withJPEGs returns a handler that passes each frame to handle as a JPEG.
func withJPEGs(pictures *rawjpeg.Reader, handle func(context.Context, *client.Frame) error) func(context.Context, *client.Frame) error {
	return func(ctx context.Context, f *client.Frame) error {
		jpeg, err := pictures.JPEG(&f.ConsumedFrame, f.Data)
		if err != nil {
			return cmp.Or(ctx.Err(), err)
		}

		f.Data, f.Format = jpeg, "jpeg"
		return handle(ctx, f)
	}
}

// errRedeliver is wrapped by a handler that did not finish a frame.
var errRedeliver = errors.New("--exec failed")

// frameHandler returns the function that processes each frame.
func frameHandler(s *command.Session, o consumeFlags) (func(context.Context, *client.Frame) error, error) {
	switch {
	case s.Cmd.Flags().Changed("count") && o.count < 1:
		return nil, command.Usagef(s.Cmd, "--count must be at least 1")
	case s.Cmd.Flags().Changed("keep-last") && o.options.KeepLast < 1:
		return nil, command.Usagef(s.Cmd, "--keep-last must be at least 1, which keeps only the newest frame")
	case o.dir != "" && o.command != "":
		return nil, command.Usagef(s.Cmd, "give --dir or --exec, not both")
	case o.options.Forward && o.command == "":
		return nil, command.Usagef(s.Cmd, "--forward needs --exec, whose output decides which frames go on")
	case o.options.Forward:
		return func(ctx context.Context, f *client.Frame) error { return forwardFrame(ctx, s, o.command, f) }, nil
	case o.dir != "":
		keep := func(_ context.Context, f *client.Frame) error { return keepFrame(s, o.dir, f) }
		return keep, destination.MakeDir(o.dir, 0o777)
	case o.command != "":
		return func(ctx context.Context, f *client.Frame) error { return execFrame(ctx, s, o.command, f, s.Out) }, nil
	case s.JSON():
		return func(_ context.Context, f *client.Frame) error { return describe(s, f) }, nil
	case s.Terminal(s.Out):
		return nil, command.Usagef(s.Cmd, "frames are binary: send them to a program or a file, or give --dir, --exec or -o json")
	}
	return func(_ context.Context, f *client.Frame) error {
		_, err := s.Out.Write(f.Data)
		return err
	}, nil
}

func describe(s *command.Session, f *client.Frame) error {
	line, err := json.Marshal(f)
	if err == nil {
		_, err = fmt.Fprintln(s.Out, wire.ASCII(string(line))) // JSON allows some control characters
	}
	return err
}

// keepFrame writes a frame to a file atomically. A redelivered frame overwrites its file.
func keepFrame(s *command.Session, dir string, f *client.Frame) error {
	name := filepath.Join(dir, fileName(f.ConsumedFrame))
	if err := destination.CheckEntry(name); err != nil {
		return err
	}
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
		return fmt.Errorf("saving frame %s: %w", f.ID, err)
	}
	if s.JSON() {
		return describe(s, f)
	}
	_, err = fmt.Fprintln(s.Out, name)
	return err
}

var plainWord = regexp.MustCompile(`^[A-Za-z0-9_]{1,16}$`)

// fileName names a frame's file. The writer chooses the format, so only a plain word
// becomes the extension. The ID consists of a valid source name and a number; escaping it
// guards against an agent that sends anything else.
func fileName(f wire.ConsumedFrame) string {
	extension := "bin"
	if f.Format == "jpeg" {
		extension = "jpg"
	} else if plainWord.MatchString(f.Format) {
		extension = f.Format
	}
	return url.PathEscape(f.ID) + "." + extension
}

const (
	// A shell exits with notExecuted or notExecuted+1 if it cannot run the command.
	notExecuted = 126
	// signaled plus the signal's number is a shell's exit code after a signal ended a command.
	signaled = 128
	// signalSpread is how much later this process may get a signal that was sent to all
	// processes of a service.
	signalSpread = 500 * time.Millisecond
	// execEnd is how long an interrupted command may take to exit.
	execEnd = 5 * time.Second
)

// execFrame runs the command in its own process group, so that an interrupt also stops its
// children.
func execFrame(ctx context.Context, s *command.Session, command string, f *client.Frame, out io.Writer) error {
	cmd := exec.CommandContext(ctx, "sh", "-c", command)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = bytes.NewReader(f.Data), out, s.Cmd.ErrOrStderr()
	cmd.Env = append(os.Environ(), "FRAMEDB_ID="+f.ID, "FRAMEDB_SOURCE="+string(f.Source), "FRAMEDB_ORIGIN="+string(f.Origin), "FRAMEDB_KEY="+f.Key,
		"FRAMEDB_TIME="+strconv.FormatFloat(float64(f.Time.UnixMilli())/1000, 'f', 3, 64), "FRAMEDB_META="+string(f.Meta))
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	cmd.WaitDelay = execEnd
	err := cmd.Run()
	if code := cmd.ProcessState.ExitCode(); code < 0 || code == signaled+int(syscall.SIGTERM) {
		retry.Sleep(ctx, signalSpread)
	}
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
	fmt.Fprintf(s.Cmd.ErrOrStderr(), "framedb: --exec failed for frame %s: %v\n", f.ID, exit)
	return fmt.Errorf("%w: %v", errRedeliver, exit)
}

// maxPrinted bounds the output of --exec with --forward. It leaves room for indented JSON.
const maxPrinted = 8 * wire.MaxForwardedMeta

// forwardFrame runs the command, and forwards the frame with its output. Output that cannot be a
// meta counts as a failure of the command.
func forwardFrame(ctx context.Context, s *command.Session, command string, f *client.Frame) error {
	var out printed
	if err := execFrame(ctx, s, command, f, &out); err != nil {
		return err
	}
	var err error
	switch meta := bytes.TrimSpace(out.text); {
	case len(out.text) > maxPrinted:
		err = wire.Errorf(wire.CodeTooLarge, "it has more than %d bytes: print at most %d bytes of JSON", maxPrinted, wire.MaxForwardedMeta)
	case len(meta) == 0:
	case !json.Valid(meta):
		err = wire.Errorf(wire.CodeInvalidArgument, "%.100q is not JSON: print one value, such as {}, and send messages to stderr", meta)
	default:
		err = f.Forward(ctx, json.RawMessage(meta))
	}
	if !errors.Is(err, wire.ErrInvalidArgument) && !errors.Is(err, wire.ErrTooLarge) {
		return err
	}
	fmt.Fprintf(s.Cmd.ErrOrStderr(), "framedb: cannot forward frame %s with the output of --exec: %v\n", f.ID, err)
	return fmt.Errorf("%w: cannot forward its output: %v", errRedeliver, err)
}

// printed keeps a command's output up to one byte beyond maxPrinted, and discards the rest.
type printed struct{ text []byte }

func (p *printed) Write(b []byte) (int, error) {
	p.text = append(p.text, b[:min(len(b), maxPrinted+1-len(p.text))]...)
	return len(b), nil
}
