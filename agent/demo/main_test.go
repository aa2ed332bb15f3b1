package demo_test

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"

	"github.com/framedb/framedb/agent"
	"github.com/framedb/framedb/agent/cli"
	"github.com/framedb/framedb/agent/demo"
	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/internal/testkit/leaktest"
	"github.com/framedb/framedb/internal/testkit/proctest"
)

// TestMain makes the test binary a program of a run, or all of framedb, when the first
// argument says so.
func TestMain(m *testing.M) {
	switch {
	case len(os.Args) > 1 && os.Args[1] == demo.Actor:
		os.Exit(demo.Act(os.Args[2:]))
	case len(os.Args) > 1 && (os.Args[1] == "agent" || os.Args[1] == "demo"):
		ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
		defer stop()
		root := cli.NewRoot("test")
		root.AddCommand(agent.Command())
		os.Exit(cli.Execute(ctx, root))
	}
	leaktest.Main(m)
}

// startAgent starts a real agent, and returns the address of its socket.
func startAgent(t *testing.T) string {
	t.Helper()
	dir, host := proctest.TempDir(t), proctest.Loopback()
	addr := "unix://" + filepath.Join(dir, "agent.sock")
	c, err := client.New(client.Config{Addrs: []string{addr}, AddrsOnly: true, RetryFor: -1})
	if err != nil {
		t.Fatal(err)
	}
	p := proctest.Start(t, proctest.Config{
		Name: "agent", Dir: dir,
		Command: func(port int) *exec.Cmd {
			cmd := exec.Command(os.Args[0], "agent", "--dev", "--data-dir", dir, "--advertise", host, "--listen", host+":"+strconv.Itoa(port))
			cmd.Env = append(os.Environ(), "FRAMEDB_STOP_PROCESSES_ON_EXIT=true")
			return cmd
		},
		Ready: func(int) error { return c.Ping(t.Context()) },
	})
	t.Cleanup(func() {
		c.Close()
		p.LogFailure()
		p.Stop()
	})
	return addr
}

// Real processes on a real agent: one consumer is killed, and its group misses nothing.
func TestDemoSurvivesConsumerKill(t *testing.T) {
	t.Parallel()
	addr := startAgent(t)
	o := demo.Defaults()
	o.Program = []string{os.Args[0], "demo", "--addr", addr}
	o.Frames, o.FPS, o.Replicas, o.Keep = 60, 30, 1, false
	o.Note = func(line string) { t.Log(line) }
	r, err := demo.Run(t.Context(), client.Config{Addrs: []string{addr}}, o)
	if err := errors.Join(err, r.Err()); err != nil {
		t.Fatalf("%v: %+v", err, r)
	}
	if r.VideoFrames != 75 {
		t.Errorf("%d frames of the video were checked, want 75", r.VideoFrames)
	}
	if again := r.Groups[0].Redelivered; again < 1 || r.Groups[1].Redelivered != 0 || r.RedisFaults != 0 {
		t.Errorf("the killed consumer's frame was not redelivered to its group alone: %+v", r)
	}
}
