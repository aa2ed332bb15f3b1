package demo

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"syscall"
	"time"
)

// exitWait is how long a program may take to exit.
const exitWait = 10 * time.Second

// program is one process of a run.
type program struct {
	part   Part
	cmd    *exec.Cmd
	stdin  io.Closer // closing it asks the program to exit
	stderr bytes.Buffer
	killed bool // the run killed it on purpose, so its exit status is not a failure
}

// message is an event of a program, or its exit.
type message struct {
	program *program
	event   event
	ended   bool
	err     error // set only if ended is true
}

// start starts a program and sends its events to the channel, followed by its exit. The
// caller must receive all of them.
func start(command []string, part Part, to chan<- message) (*program, error) {
	args := slices.Concat(command[1:], part.Args())
	p := &program{part: part, cmd: exec.Command(command[0], args...)}
	p.cmd.Stderr = &p.stderr
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // only the parent handles Ctrl-C
	stdin, err := p.cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	p.stdin = stdin
	stdout, err := p.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := p.cmd.Start(); err != nil {
		return nil, fmt.Errorf("%s: %w", part, err)
	}
	go func() {
		err := errors.Join(p.listen(stdout, to), p.cmd.Wait())
		if err != nil {
			err = fmt.Errorf("%s: %w: %s", part, err, bytes.TrimSpace(p.stderr.Bytes()))
		}
		to <- message{program: p, ended: true, err: err}
	}()
	return p, nil
}

func (p *program) listen(stdout io.Reader, to chan<- message) error {
	lines := bufio.NewScanner(stdout)
	for lines.Scan() {
		var e event
		if err := json.Unmarshal(lines.Bytes(), &e); err != nil {
			p.cmd.Process.Kill()
			return fmt.Errorf("unexpected output %.100q: %w", lines.Text(), err)
		}
		to <- message{program: p, event: e}
	}
	return lines.Err()
}

// kill sends SIGKILL to the program and marks its exit as expected.
func (p *program) kill() error {
	p.killed = true
	return p.cmd.Process.Kill()
}
