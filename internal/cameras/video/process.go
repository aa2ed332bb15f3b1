package video

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/framedb/framedb/internal/lib/images"
)

// Find returns the path of ffmpeg. The empty program means "ffmpeg" in PATH.
//
// Errors: images.ErrNoFFmpeg.
func Find(program string) (string, error) {
	path, err := exec.LookPath(cmp.Or(program, "ffmpeg"))
	if err != nil {
		return "", fmt.Errorf("%w: video needs version 5.1 or later, such as from `apt install ffmpeg` (%v)", images.ErrNoFFmpeg, err)
	}
	return path, nil
}

// Run runs ffmpeg until it ends or ctx does. stdin and stdout may be nil.
//
// Errors: images.ErrNoFFmpeg; ctx's; else one with ffmpeg's last messages.
func Run(ctx context.Context, program string, stdin io.Reader, stdout io.Writer, args ...string) error {
	p := &process{program: program, args: slices.Concat(quietArgs(), args), stdin: stdin, stdout: stdout}
	if err := p.start(ctx); err != nil {
		return err
	}
	return p.wait()
}

func quietArgs() []string { return []string{"-nostdin", "-v", logLevel} }

// process is one ffmpeg. It never outlives its context or this program.
type process struct {
	program string
	args    []string
	env     []string // beyond its usual environment
	stdin   io.Reader
	stdout  io.Writer
	report  *os.File          // if it is not nil, it gets the messages up to the level info
	stderr  io.Writer         // replaces log if it is not nil
	extra   []*os.File        // descriptors 3 and up
	packets *os.File          // if it is not nil, it follows the outputs of a pipeline; see packetOutput
	secrets []string          // masked in its messages
	content *io.SectionReader // its input, if that is served to it
	session *session          // if it is not nil, ffmpeg gets time to end it

	kill    context.CancelFunc
	pid     int
	done    chan struct{}
	logPipe syscall.RawConn
	log     messages // complete when done is closed
	err     error    // set when done is closed
}

// stdinTimeout is how long an ended process waits for a read of its stdin to return.
const stdinTimeout = 5 * time.Second

func (p *process) start(ctx context.Context) error {
	path, err := Find(p.program)
	if err != nil {
		return err
	}
	logs, stderr, err := os.Pipe()
	if err != nil {
		return err
	}
	defer stderr.Close()
	p.logPipe, _ = logs.SyscallConn() // fails only for nil
	ctx, p.kill = context.WithCancel(ctx)
	stopServing, err := p.serveContent()
	if err != nil {
		p.kill()
		logs.Close()
		return err
	}
	cmd := exec.CommandContext(ctx, path, p.args...) // SIGKILL, since a waiting ffmpeg survives SIGTERM
	cmd.Env = append(environment(), p.env...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr, cmd.ExtraFiles, cmd.WaitDelay = p.stdin, p.stdout, cmp.Or[io.Writer](p.stderr, stderr), p.extra, stdinTimeout
	if p.report != nil {
		cmd.Env = append(cmd.Env, fmt.Sprintf("FFREPORT=file=/dev/fd/%d:level=32", firstPipe+len(p.extra)))
		cmd.ExtraFiles = append(slices.Clip(p.extra), p.report)
	}
	tieToParent(cmd)
	reaped := make(chan struct{})
	if p.session != nil {
		p.session.endInOrder(cmd, reaped)
	}
	p.done = make(chan struct{})
	started := make(chan error)
	go func() {
		defer close(p.done)
		defer p.kill()
		defer func() {
			if err := stopServing(); err != nil {
				p.err = fmt.Errorf("%w: %w", ErrUnreadable, err)
			}
		}()
		// The kernel kills the child when the thread that started it ends.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		var following sync.WaitGroup
		defer following.Wait()
		defer logs.Close()
		err := cmd.Start()
		if err == nil {
			p.pid = cmd.Process.Pid
		}
		if started <- err; err != nil {
			return
		}
		following.Go(p.followLog)
		err = cmd.Wait()
		close(reaped)
		if p.withHealth(func(*health) {}); ctx.Err() != nil {
			p.err = ctx.Err()
		} else if err != nil && !errors.Is(err, exec.ErrWaitDelay) {
			p.err = fmt.Errorf("ffmpeg failed (%w): %s", err, p.lastMessages())
		}
	}()
	return <-started
}

func (p *process) wait() error {
	<-p.done
	return p.err
}

// lastMessages returns the reason that an ended process gave, as one line without secrets.
func (p *process) lastMessages() string { return quotable(p.log.reason(), p.secrets) }

// followLog reads the standard error until it ends or is closed.
func (p *process) followLog() { _ = p.logPipe.Read(p.drainLog) }

// withHealth calls f after it has read everything that ffmpeg has said so far.
func (p *process) withHealth(f func(*health)) {
	_ = p.logPipe.Control(func(fd uintptr) { p.drainLog(fd) }) // it is closed only when it is drained
	p.log.mu.Lock()
	defer p.log.mu.Unlock()
	f(&p.log.health)
}

// drainLog reads without waiting, and reports whether the pipe has ended.
func (p *process) drainLog(fd uintptr) (ended bool) {
	p.log.mu.Lock()
	defer p.log.mu.Unlock()
	var b [4096]byte
	for {
		n, err := syscall.Read(int(fd), b[:])
		if n > 0 {
			p.log.writeLocked(b[:n])
		} else if err != syscall.EINTR {
			return err != syscall.EAGAIN
		}
	}
}
