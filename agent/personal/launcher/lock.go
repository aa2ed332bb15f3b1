package launcher

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/personal"
	"github.com/framedb/framedb/internal/lib/retry"
)

const (
	// turnFile is locked by the program that starts the agent.
	turnFile = "start.lock"
	// runningFile is locked by the agent. The lock is a POSIX one, for which the kernel names the holder.
	runningFile = "running.lock"

	// stopTimeout is longer than the agent's own limit for its shutdown.
	stopTimeout = 15 * time.Second
)

// takeTurn waits until no other program starts the agent.
func takeTurn(ctx context.Context, home personal.Home) (unlock func(), err error) {
	file, err := os.OpenFile(home.Join(turnFile), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, explainWrite(err)
	}

	for {
		err := unix.Flock(int(file.Fd()), unix.LOCK_EX|unix.LOCK_NB)
		if err == nil {
			return func() { file.Close() }, nil
		}

		if errors.Is(err, unix.EWOULDBLOCK) {
			retry.Sleep(ctx, pollInterval)
			err = ctx.Err()
		}
		if err != nil {
			file.Close()
			return nil, err
		}
	}
}

// lockAsRunning marks this process as the personal agent until it exits. The descriptor is never
// closed, so whoever sees the lock go knows that the agent's files and sockets are free.
func lockAsRunning(home personal.Home) error {
	path := home.Join(runningFile)
	fd, err := unix.Open(path, unix.O_RDWR|unix.O_CREAT|unix.O_CLOEXEC, 0o600)
	if err != nil {
		return explainWrite(&fs.PathError{Op: "open", Path: path, Err: err})
	}

	if err := unix.FcntlFlock(uintptr(fd), unix.F_SETLK, &unix.Flock_t{Type: unix.F_WRLCK}); err != nil {
		unix.Close(fd)
		return wire.Errorf(wire.CodeConflict, "another personal agent runs on %s (%v): framedb agent stop ends it", home, err)
	}
	return nil
}

// findAgent returns the process of the running agent. pid is 0 if that is in another container.
func findAgent(home personal.Home) (pid int, isRunning bool, err error) {
	file, err := os.Open(home.Join(runningFile))
	if errors.Is(err, fs.ErrNotExist) {
		return 0, false, nil
	} else if err != nil {
		return 0, false, err
	}
	defer file.Close()

	lock := unix.Flock_t{Type: unix.F_WRLCK}
	if err := unix.FcntlFlock(file.Fd(), unix.F_GETLK, &lock); err != nil {
		return 0, false, fmt.Errorf("examine the lock %s: %w", file.Name(), err)
	}
	return int(lock.Pid), lock.Type != unix.F_UNLCK, nil
}

// Stop ends the personal agent, and returns when it has exited. It kills one that does not end by itself.
//
// Errors: ErrConflict (the agent runs in another container); ctx's.
func Stop(ctx context.Context, home personal.Home) (wasRunning bool, err error) {
	pid, isRunning, err := findAgent(home)
	if err != nil || !isRunning {
		return false, err
	}
	if pid <= 0 {
		return true, wire.Errorf(wire.CodeConflict, "the personal agent of %s runs in another container: stop it there", home)
	}

	for _, signal := range []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL} {
		if err := syscall.Kill(pid, signal); err != nil && !errors.Is(err, syscall.ESRCH) {
			return true, fmt.Errorf("stop process %d: %w", pid, err)
		}
		if awaitExit(ctx, home, pid, stopTimeout) {
			return true, nil
		}
		if ctx.Err() != nil {
			return true, ctx.Err()
		}
	}
	return true, wire.Errorf(wire.CodeUnavailable, "the personal agent, process %d, does not end: check whether a disk or a mount hangs", pid)
}

// awaitExit reports whether a process has given up the agent's lock in time.
func awaitExit(ctx context.Context, home personal.Home, pid int, timeout time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	for {
		holder, isRunning, err := findAgent(home)
		if err == nil && (!isRunning || holder != pid) {
			return true
		}
		if !retry.Sleep(ctx, pollInterval) {
			return false
		}
	}
}
