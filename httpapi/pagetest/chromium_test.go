package pagetest

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"syscall"
	"testing"
	"time"
)

// chromium is a running Chromium. It speaks the DevTools protocol over a pipe: JSON with a zero
// byte behind each message.
type chromium struct {
	cmd      *exec.Cmd
	dir      string
	to, from *os.File
	ended    chan struct{} // closed when nothing more can be read
	endedBy  error         // set before ended is closed

	mu        sync.Mutex
	last      int                      // guarded by mu: the number of the last call
	waiting   map[int]chan response    // guarded by mu
	listeners map[string]func(message) // guarded by mu: for the events of each session
}

type response struct {
	Result json.RawMessage
	Error  *struct{ Message string }
}

type message struct {
	response
	ID        int
	SessionID string
	Method    string
	Params    json.RawMessage
}

// shared is the Chromium of all tests that need no flags. The first of them starts it, and TestMain stops it.
var shared struct {
	once     sync.Once
	chromium *chromium
	err      error
}

// chromiumWith returns the shared Chromium, or one with these flags that ends with the test.
func chromiumWith(t testing.TB, flags []string) *chromium {
	t.Helper()
	if len(flags) == 0 {
		shared.once.Do(func() { shared.chromium, shared.err = startChromium() })
		if shared.err != nil {
			t.Fatal(shared.err)
		}
		return shared.chromium
	}

	c, err := startChromium(flags...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.stop)
	return c
}

func startChromium(flags ...string) (*chromium, error) {
	path, err := exec.LookPath("chromium")
	if err != nil {
		return nil, fmt.Errorf("%w: make test installs it", err)
	}

	c := &chromium{ended: make(chan struct{}), waiting: map[int]chan response{}, listeners: map[string]func(message){}}
	var calls, answers *os.File
	if calls, c.to, err = os.Pipe(); err != nil {
		return nil, err
	}
	defer calls.Close()
	if c.from, answers, err = os.Pipe(); err != nil {
		return nil, err
	}
	defer answers.Close()
	if c.dir, err = os.MkdirTemp("", "framedb-chromium"); err != nil {
		return nil, err
	}

	args := append([]string{
		"--headless", "--remote-debugging-pipe", "--user-data-dir=" + c.dir, "--disable-gpu", "--disable-dev-shm-usage", "--disable-quic",
		"--no-proxy-server", "--no-first-run", "--disable-background-networking", "--disable-component-update", "--disable-sync",
	}, flags...)
	if os.Geteuid() == 0 {
		args = append(args, "--no-sandbox") // the sandbox does not work as root
	}
	c.cmd = exec.Command(path, append(args, "about:blank")...)
	c.cmd.Env = append(os.Environ(), "TMPDIR="+c.dir) // it leaves files there when it is killed
	c.cmd.ExtraFiles = []*os.File{calls, answers}     // descriptors 3 and 4
	c.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := c.cmd.Start(); err != nil {
		return nil, errors.Join(err, os.RemoveAll(c.dir))
	}

	go func() {
		c.endedBy = c.read()
		close(c.ended)
	}()
	return c, nil
}

func (c *chromium) stop() {
	syscall.Kill(-c.cmd.Process.Pid, syscall.SIGKILL)
	c.cmd.Wait()
	c.to.Close()
	c.from.Close()
	<-c.ended
	os.RemoveAll(c.dir)
}

// listen gives the events of a session to f, which may be nil.
func (c *chromium) listen(session string, f func(message)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.listeners[session] = f
}

// call asks the tab of a session, or Chromium itself if that is empty. It decodes the answer into result, if there is one.
func (c *chromium) call(session, method string, params, result any) error {
	answer := make(chan response, 1)
	c.mu.Lock()
	c.last++
	request := map[string]any{"id": c.last, "method": method, "params": params}
	c.waiting[c.last] = answer
	c.mu.Unlock()

	if session != "" {
		request["sessionId"] = session
	}
	text, err := json.Marshal(request)
	if err != nil {
		return err
	}
	if _, err := c.to.Write(append(text, 0)); err != nil { // an os.File does not interleave writes
		return err
	}

	select {
	case r := <-answer:
		if r.Error != nil {
			return errors.New(r.Error.Message)
		}
		if result == nil {
			return nil
		}
		return json.Unmarshal(r.Result, result)
	case <-c.ended:
		return fmt.Errorf("reading from the browser: %w", c.endedBy)
	case <-time.After(waitTimeout):
		return errors.New("the browser does not answer")
	}
}

// read takes answers and events until the first error.
func (c *chromium) read() error {
	in := bufio.NewReader(c.from)
	for {
		text, err := in.ReadBytes(0)
		if err != nil {
			return err
		}
		var m message
		if err := json.Unmarshal(text[:len(text)-1], &m); err != nil {
			return err
		}

		c.mu.Lock()
		answer, listener := c.waiting[m.ID], c.listeners[m.SessionID]
		delete(c.waiting, m.ID)
		c.mu.Unlock()

		if answer != nil {
			answer <- m.response
		} else if listener != nil {
			listener(m)
		}
	}
}
