// Package jobexec makes a program the function of a job: its stdout is the result, and the end of its
// stderr the cause of a failure. It also runs the copies of a program that is a worker itself.
package jobexec

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/internal/lib/retry"
)

const (
	// exitGrace is how long a program has between SIGTERM and SIGKILL.
	exitGrace = 2 * time.Second
	// signalSpread is how much later this process may get a signal that was sent to all processes of a service.
	signalSpread = 500 * time.Millisecond
)

// fileArgument matches {} and the likes of --input={}. Other braces may belong to a script.
var fileArgument = regexp.MustCompile(`^([-\w]+=)?\{\}$`)

// sourceArgument is the same for {source}.
var sourceArgument = regexp.MustCompile(`^([-\w]+=)?\{source\}$`)

// Command is a program with its arguments. It is safe for concurrent use.
type Command struct {
	// Unguarded gives the program the path of client.JobItem.UnguardedLocal.
	Unguarded bool
	// PassesSource makes an argument {source} stand for the file of the item's source. Otherwise it is plain text, as jq takes it.
	PassesSource bool
	// FirstCopy, if not nil, is told why the object's file is a copy, the first time that it is one.
	FirstCopy func(why string)

	path        string
	args        []string // with the program's name
	contentType string
	firstCopy   sync.Once
}

// New looks the program args[0] up, and fails if it cannot be run. An argument {} stands for the object's
// file. Without one, the object is stdin.
func New(args []string, contentType string) (*Command, error) {
	path, err := exec.LookPath(args[0])
	missing, isMissing := errors.AsType[*exec.Error](err)

	switch {
	case isMissing && strings.Contains(args[0], " "):
		return nil, fmt.Errorf("cannot run %q: give its words without quotes around them, or put sh -c before a pipeline", args[0])
	case isMissing:
		return nil, fmt.Errorf("cannot run %q: %w", args[0], missing.Err)
	}
	return &Command{path: path, args: args, contentType: contentType}, err
}

// Start starts the program for an item. The result's reader returns an error in place of io.EOF if the
// program fails. Closing it ends the program's process group, and so does the end of ctx.
func (c *Command) Start(ctx context.Context, item *client.JobItem) (result client.JobResult, err error) {
	p := &process{}
	p.ctx, p.cancel = context.WithCancel(ctx)
	p.wait = sync.OnceValue(p.awaitExit)
	defer func() {
		if err != nil {
			p.cancel()
		}
	}()

	// In its own group, the program does not get the terminal's Ctrl-C.
	p.cmd = exec.CommandContext(p.ctx, c.path)
	p.cmd.SysProcAttr = childAttributes()
	p.cmd.Cancel = func() error { return p.signalGroup(syscall.SIGTERM) }
	p.cmd.WaitDelay = exitGrace
	p.cmd.Stderr = &p.stderr
	p.cmd.Env = append(os.Environ(), "FRAMEDB_BUCKET="+string(item.Bucket), "FRAMEDB_KEY="+string(item.Key))

	if err := c.passObject(p.ctx, p.cmd, item); err != nil {
		return result, err
	}
	if err := c.passSource(p.ctx, p.cmd, item); err != nil {
		return result, err
	}
	if p.stdout, err = p.cmd.StdoutPipe(); err != nil {
		return result, err
	}
	if err := p.cmd.Start(); err != nil {
		return result, err
	}

	// A process that has left the group may keep the pipe open.
	context.AfterFunc(p.ctx, func() { p.stdout.Close() })
	return client.JobResult{Reader: p, ContentType: c.contentType}, nil
}

// passObject sets the arguments and stdin.
func (c *Command) passObject(ctx context.Context, cmd *exec.Cmd, item *client.JobItem) (err error) {
	cmd.Args = slices.Clone(c.args)
	if !slices.ContainsFunc(c.args[1:], fileArgument.MatchString) {
		// The program gets a pipe. It could reopen the file's descriptor for writing, as /dev/stdin.
		cmd.Stdin, err = item.Open(ctx)
		return err
	}

	return c.passFile(ctx, cmd, item, fileArgument)
}

// NamesSource reports whether an argument is {source}, or the likes of --image={source}.
func (c *Command) NamesSource() bool {
	return slices.ContainsFunc(c.args[1:], sourceArgument.MatchString)
}

func (c *Command) passSource(ctx context.Context, cmd *exec.Cmd, item *client.JobItem) error {
	if !c.PassesSource {
		return nil
	}

	source, err := item.Source()
	if err != nil {
		return err
	}
	return c.passFile(ctx, cmd, source, sourceArgument)
}

// passFile puts the path of an item's file into the arguments that match a placeholder.
func (c *Command) passFile(ctx context.Context, cmd *exec.Cmd, item *client.JobItem, placeholder *regexp.Regexp) error {
	file, err := c.fileOf(ctx, item)
	if err != nil {
		return err
	}

	for i, arg := range c.args[1:] {
		if match := placeholder.FindStringSubmatch(arg); match != nil {
			cmd.Args[i+1] = match[1] + file.Path
		}
	}
	return nil
}

func (c *Command) fileOf(ctx context.Context, item *client.JobItem) (*client.LocalObject, error) {
	if c.Unguarded {
		return item.UnguardedLocal(ctx)
	}

	file, err := item.Local(ctx)
	if err == nil && file.WhyCopied != "" && c.FirstCopy != nil {
		c.firstCopy.Do(func() { c.FirstCopy(file.WhyCopied) })
	}
	return file, err
}

// process is a running program, as the reader of its stdout.
type process struct {
	ctx    context.Context
	cancel context.CancelFunc
	cmd    *exec.Cmd
	stdout io.ReadCloser
	stderr tail
	wait   func() error // calls awaitExit once
}

func (p *process) Read(buffer []byte) (int, error) {
	n, err := p.stdout.Read(buffer)
	if err == nil {
		return n, nil
	}

	if failure := p.wait(); failure != nil {
		return n, failure
	}
	return n, err
}

func (p *process) Close() error {
	p.cancel()
	p.wait()
	return nil
}

func (p *process) signalGroup(signal syscall.Signal) error {
	if err := syscall.Kill(-p.cmd.Process.Pid, signal); err != syscall.ESRCH {
		return err
	}
	return os.ErrProcessDone
}

// awaitExit returns nil if the program has succeeded by itself.
func (p *process) awaitExit() error {
	err := p.cmd.Wait()
	p.signalGroup(syscall.SIGKILL) // what it has left behind
	reapKilled(p.cmd.Process.Pid)

	exit, hasFailed := errors.AsType[*exec.ExitError](err)
	if hasFailed && seemsInterrupted(exit) {
		retry.Sleep(p.ctx, signalSpread)
	}

	switch {
	case p.ctx.Err() != nil: // a program may answer SIGTERM with a part of its output, and 0
		return context.Cause(p.ctx)
	case hasFailed && p.stderr.String() != "":
		return asRefusal(fmt.Errorf("%w: %s", exit, &p.stderr), exit, p.stderr.String())
	case hasFailed:
		return asRefusal(err, exit, "")
	case errors.Is(err, exec.ErrWaitDelay): // only stderr was kept open
		return nil
	}
	return err
}

// seemsInterrupted reports whether a signal that asks to stop may have ended a program. Shells then exit
// with 128 plus its number, and ffmpeg with 255.
func seemsInterrupted(exit *exec.ExitError) bool {
	signal := syscall.Signal(exit.ExitCode() - 128)
	if status := exit.Sys().(syscall.WaitStatus); status.Signaled() {
		signal = status.Signal()
	}
	return exit.ExitCode() == 255 || signal == syscall.SIGINT || signal == syscall.SIGTERM || signal == syscall.SIGHUP
}
