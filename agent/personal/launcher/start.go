// Package launcher starts, replaces and stops the personal agent. See DESIGN.md.
package launcher

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/personal"
	"github.com/framedb/framedb/internal/lib/retry"
)

// ServeCommand is the hidden command below `framedb agent` that is the personal agent itself. Older
// programs start the newest copy by this name, so it never changes.
const ServeCommand = "personal"

const (
	// pollInterval is short, because a program's first call waits for it.
	pollInterval = 5 * time.Millisecond
	// startTimeout ends the wait for an agent that hangs. One that fails is noticed at once.
	startTimeout = time.Minute
	// socketTimeout is how long an agent in another container may be without a socket, as it starts or stops.
	socketTimeout = 5 * time.Second
	// maxLog is the size from which a start sets the log aside.
	maxLog = 8 << 20
)

// Start returns once the personal agent is ready. It starts the agent unless that runs. This program
// becomes the home's copy if it is the newest. version is its version.
//
// Errors: ErrUnavailable with the reason and the remedy; ctx's.
func Start(ctx context.Context, home personal.Home, version string) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()

	err := start(ctx, home, version)
	switch {
	case err == nil, errors.Is(err, context.Canceled):
		return err
	case errors.Is(err, context.DeadlineExceeded):
		return wire.Errorf(wire.CodeUnavailable,
			"the personal agent is not ready after %v: end it with framedb agent stop, and try again. Its log is %s", startTimeout, home.Log())
	}
	return wire.Errorf(wire.CodeUnavailable, "the personal agent cannot start: %v", err)
}

func start(ctx context.Context, home personal.Home, version string) error {
	if err := prepare(home); err != nil {
		return err
	}

	unlock, err := takeTurn(ctx, home)
	if err != nil {
		return err
	}
	defer unlock()

	// The check reads the whole program, which a running agent does not need.
	if !isReady(ctx, home) {
		if err := discardIfDamaged(home); err != nil {
			return err
		}
	}

	isReplaced, err := install(home, version)
	if err != nil {
		return explainWrite(err)
	}
	if isReplaced {
		awaitRetirement(ctx, home)
	}

	return awaitReady(ctx, home)
}

// awaitReady starts an agent if none holds the lock. One that holds it is starting, ready or stopping.
func awaitReady(ctx context.Context, home personal.Home) error {
	var child *process
	began := time.Now()

	for !isReady(ctx, home) {
		pid, isRunning, err := findAgent(home)
		switch {
		case err != nil:
			return err
		case isRunning && pid <= 0 && time.Since(began) > socketTimeout && nearestExisting(home.Socket()) != home.Socket():
			return fmt.Errorf("it runs in another container, which does not share %s: %s", home.SocketDir(), personal.RemedyForHome)
		case isRunning:
		case child == nil:
			if child, err = spawn(home); err != nil {
				return err
			}
		case child.hasExited():
			return child.failure()
		}

		if !retry.Sleep(ctx, pollInterval) {
			return ctx.Err()
		}
	}
	return nil
}

func isReady(ctx context.Context, home personal.Home) bool {
	transport := &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", home.Socket())
		},
	}

	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://agent/readyz", nil)
	if err != nil {
		return false
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return false
	}

	response.Body.Close()
	return response.StatusCode == http.StatusOK
}

// process is an agent that this program has started.
type process struct {
	log string
	// logStart is where its messages begin.
	logStart int64
	// exited is closed after exitErr is set.
	exited  chan struct{}
	exitErr error
}

// spawn starts the agent in a session of its own, so that no terminal's signal reaches it.
func spawn(home personal.Home) (*process, error) {
	log, size, err := openLog(home.Log())
	if err != nil {
		return nil, explainWrite(err)
	}
	defer log.Close()

	cmd := exec.Command(home.Program(), "agent", ServeCommand)
	cmd.Dir, cmd.Stdout, cmd.Stderr = "/", log, log
	cmd.Env = slices.DeleteFunc(os.Environ(), isOfProgram)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}

	withholdDescriptors()
	if err := cmd.Start(); errors.Is(err, fs.ErrPermission) {
		return nil, fmt.Errorf("%w: its disk may be mounted with noexec; %s", err, personal.RemedyForHome)
	} else if err != nil {
		return nil, fmt.Errorf("%w: remove that file, and the next start copies it again", err)
	}

	// The agent outlives this program, so nobody waits for this goroutine.
	p := &process{log: home.Log(), logStart: size, exited: make(chan struct{})}
	go func() {
		p.exitErr = cmd.Wait()
		close(p.exited)
	}()
	return p, nil
}

// isOfProgram reports whether a variable must not outlive the program that starts the agent.
func isOfProgram(entry string) bool {
	return strings.HasPrefix(entry, "FRAMEDB_") || strings.HasPrefix(entry, "AWS_")
}

func openLog(path string) (log *os.File, size int64, err error) {
	if info, err := os.Stat(path); err == nil {
		size = info.Size()
	}
	if size > maxLog && os.Rename(path, path+".1") == nil {
		size = 0
	}

	log, err = os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	return log, size, err
}

// withholdDescriptors keeps the descriptors that this program has inherited from the agent. It would
// hold a shell's pipe or lock open long after the command has ended.
func withholdDescriptors() {
	entries, _ := os.ReadDir("/proc/self/fd")
	for _, entry := range entries {
		if fd, err := strconv.Atoi(entry.Name()); err == nil && fd > syscall.Stderr {
			syscall.CloseOnExec(fd)
		}
	}
}

func (p *process) hasExited() bool {
	select {
	case <-p.exited:
		return true
	default:
		return false
	}
}

// failure returns the error with which the agent has exited.
func (p *process) failure() error {
	const longest = 256 << 10 // the remedy for a damaged Raft log has a line for each bucket

	var messages []byte
	if log, err := os.Open(p.log); err == nil {
		defer log.Close()
		messages, _ = io.ReadAll(io.NewSectionReader(log, p.logStart, maxLog))
	}

	_, reason, _ := bytes.Cut(append([]byte("\n"), messages...), []byte("\nframedb: "))
	if len(reason) == 0 {
		return fmt.Errorf("it has ended without a message (%w): check that its disk has room. Its log is %s",
			cmp.Or(p.exitErr, errors.New("it was stopped")), p.log)
	}
	return fmt.Errorf("%.*s\nIts log is %s", longest, bytes.TrimSpace(reason), p.log)
}
