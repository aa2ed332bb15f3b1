package jobexec

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/lib/retry"
)

const (
	// maxFruitless is how often in a row a killed copy is started again while no copy returns a result. An object may
	// kill three workers before it is left out, and so may the next one.
	maxFruitless = 7
	// stopGrace is how long a copy has after SIGTERM. A worker may need 40 s to store its last results.
	stopGrace = 45 * time.Second
	maxLine   = 64 << 10
	// starterDescriptor is the first after stderr.
	starterDescriptor = 3
)

// Copies runs a program several times at once, for `framedb job workers`.
type Copies struct {
	Count int
	// GPUs are shared out among the copies. If there are fewer than copies, several get the same.
	GPUs []string
	// Env is added to the environment.
	Env []string
	// Stdout and Stderr get the copies' lines, each after the number of its copy.
	Stdout, Stderr io.Writer
	// Pause is the first pause before a copy is started again. It doubles while there is no progress.
	Pause time.Duration

	output   sync.Mutex   // guards both writers
	progress atomic.Int64 // counts the reports of all copies
}

// Run returns when all copies have ended. The end of ctx sends them SIGTERM. The error names each copy that has failed.
func (c *Copies) Run(ctx context.Context, command *Command) error {
	errs := make([]error, c.Count)
	var all sync.WaitGroup

	for i := range c.Count {
		all.Go(func() {
			if err := c.keepRunning(ctx, command, i); err != nil {
				errs[i] = fmt.Errorf("copy %d: %w", i, err)
			}
		})
	}

	all.Wait()
	return cmp.Or(ctx.Err(), errors.Join(errs...))
}

func (c *Copies) keepRunning(ctx context.Context, command *Command, number int) error {
	for fruitless, seen := 0, int64(0); ; fruitless++ {
		isBroken, err := c.runOnce(ctx, command, number)
		switch {
		case ctx.Err() != nil:
			return nil
		case isBroken:
			err = errors.New("it has stopped as broken")
		case !wasKilled(err):
			return err
		}

		now := c.progress.Load()
		hasProgressed := now != seen
		if hasProgressed {
			fruitless, seen = 0, now
		}
		if isBroken && !hasProgressed { // the function is broken, not the process
			return fmt.Errorf("%w, and no copy has returned a result since its start", err)
		}
		if fruitless == maxFruitless {
			return fmt.Errorf("%w, and no copy has returned a result during its last %d starts", err, maxFruitless)
		}

		c.print(c.Stderr, number, fmt.Sprintf("framedb starts this copy again (%v)", err))
		if !retry.Sleep(ctx, c.Pause<<fruitless) {
			return nil
		}
	}
}

// runOnce returns when the copy and its process group are gone.
func (c *Copies) runOnce(ctx context.Context, command *Command, number int) (isBroken bool, err error) {
	var streams pipes
	defer streams.close()

	// In its own group, the copy does not get the terminal's Ctrl-C.
	cmd := exec.CommandContext(ctx, command.path)
	cmd.Args, cmd.SysProcAttr = command.args, childAttributes()
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	cmd.WaitDelay = stopGrace

	var heard atomic.Bool
	cmd.Stdout = streams.open(func(r io.Reader) { c.copyLines(c.Stdout, r, number) })
	cmd.Stderr = streams.open(func(r io.Reader) { c.copyLines(c.Stderr, r, number) })
	reporter := streams.open(func(r io.Reader) { heard.Store(c.listen(r)) })
	if streams.err != nil {
		return false, streams.err
	}

	cmd.ExtraFiles = []*os.File{reporter}
	if cmd.Env, err = c.environment(number, reporter); err != nil {
		return false, err
	}
	if err := cmd.Start(); err != nil {
		return false, err
	}

	err = cmd.Wait()
	if ctx.Err() != nil {
		awaitGroup(cmd.Process.Pid)
	}
	syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // what it has left behind
	reapKilled(cmd.Process.Pid)

	streams.close()
	return heard.Load(), err
}

// awaitGroup gives the rest of a process group its time. A shell ends at SIGTERM, before the worker that it has started.
func awaitGroup(id int) {
	ctx, cancel := context.WithTimeout(context.Background(), stopGrace)
	defer cancel()

	for syscall.Kill(-id, 0) == nil && retry.Sleep(ctx, 50*time.Millisecond) {
		reap(id) // a zombie is still a member
	}
}

// copyLines marks each line with the number of its copy. It splits a line that is too long.
func (c *Copies) copyLines(w io.Writer, r io.Reader, number int) {
	for lines := bufio.NewReaderSize(r, maxLine); ; {
		line, _, err := lines.ReadLine()
		if err != nil {
			return
		}
		c.print(w, number, string(line))
	}
}

func (c *Copies) print(w io.Writer, number int, line string) {
	c.output.Lock()
	defer c.output.Unlock()

	fmt.Fprintf(w, "[%d] %s\n", number, line)
}

// listen returns at the end of the pipe, and reports whether the copy has stopped as broken.
func (c *Copies) listen(reports io.Reader) (isBroken bool) {
	buffer := make([]byte, 256)
	for {
		n, err := reports.Read(buffer)
		for _, report := range buffer[:n] {
			switch jobwire.Report(report) {
			case jobwire.ReportProgress:
				c.progress.Add(1)
				isBroken = false // the program has gone on by itself
			case jobwire.ReportBroken:
				isBroken = true
			}
		}
		if err != nil {
			return isBroken
		}
	}
}

// environment returns the variables of a copy. Of two with one name, the later one counts.
func (c *Copies) environment(number int, reporter *os.File) ([]string, error) {
	pipe, err := reporter.Stat()
	if err != nil {
		return nil, err
	}

	threads := max(runtime.GOMAXPROCS(0)/c.Count, 1) // that respects a container's limit
	env := []string{"OMP_NUM_THREADS=" + strconv.Itoa(threads), "PYTHONUNBUFFERED=1"}
	env = append(append(env, os.Environ()...), c.Env...)
	env = append(env, fmt.Sprintf("%s=%d:%d", jobwire.EnvStarter, starterDescriptor, pipe.Sys().(*syscall.Stat_t).Ino))

	if len(c.GPUs) > 0 {
		var own []string
		for i := number % len(c.GPUs); i < len(c.GPUs); i += c.Count {
			own = append(own, c.GPUs[i])
		}
		env = append(env, "CUDA_VISIBLE_DEVICES="+strings.Join(own, ","))
	}
	return env, nil
}

// wasKilled reports whether a signal has ended a program, or the child of a shell, which exits with 128 more.
func wasKilled(err error) bool {
	const lastSignal = 31
	exit, hasFailed := errors.AsType[*exec.ExitError](err)
	return hasFailed && (exit.ExitCode() < 0 || (exit.ExitCode() > 128 && exit.ExitCode() <= 128+lastSignal))
}
