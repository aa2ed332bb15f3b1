package pagetest

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"image"
	"image/color"
	"image/jpeg"
	"io"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/framedb/framedb/agent"
	"github.com/framedb/framedb/agent/cli/local"
	"github.com/framedb/framedb/agent/config"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
)

// childEnv makes the test binary an agent.
const childEnv = "FRAMEDB_TEST_PAGE_AGENT"

func TestMain(m *testing.M) {
	agenttest.RunCommand(agent.Version(), agent.AddCommands)
	if os.Getenv(childEnv) == "" {
		m.Run()
		if shared.chromium != nil {
			shared.chromium.stop()
		}
		return
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	flags := local.Agent(agent.Run, agent.Version()).Flags()
	err := flags.Parse(os.Args[1:])
	var cfg config.Config
	if err == nil {
		cfg, err = config.Load(flags, os.Environ())
	}
	if err == nil {
		config.ExtraOf(&cfg).ThumbnailTimeout = waitTimeout
		err = agent.Run(ctx, cfg, config.NewLogger(cfg, os.Stderr), func(config.Config) {})
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// node is an agent in a process of its own.
type node struct {
	t testing.TB
	*proctest.Process
	host  string
	token string // for the test's direct requests
}

// start runs an agent on a loopback address of its own, until the end of the test. Redis ends with it.
func start(t testing.TB, env ...string) *node {
	t.Helper()
	return startOn(t, proctest.Loopback(), env...)
}

func startOn(t testing.TB, host string, env ...string) *node {
	t.Helper()
	dir := proctest.TempDir(t)
	n := &node{t: t, host: host}
	n.Process = proctest.Start(t, proctest.Config{
		Name: "framedb agent", Dir: dir,
		Command: func(port int) *exec.Cmd {
			cmd := exec.Command(os.Args[0], "--dev", "--data-dir", filepath.Join(dir, "d"), "--listen", fmt.Sprintf("%s:%d", n.host, port), "--advertise", n.host)
			cmd.Env = append(append(os.Environ(), childEnv+"=1", "FRAMEDB_REDIS_PORT=0", "FRAMEDB_RAFT_BIND="+n.host+":0", "FRAMEDB_GOSSIP_BIND="+n.host+":0",
				"FRAMEDB_NODE_NAME=edge-1", "FRAMEDB_STOP_PROCESSES_ON_EXIT=true", agenttest.WithMariaDB()), env...)
			return cmd
		},
		Ready: func(port int) error {
			r, err := http.Get(fmt.Sprintf("http://%s:%d/readyz", n.host, port))
			if err != nil {
				return err
			}
			defer r.Body.Close()
			if r.StatusCode != http.StatusOK {
				return fmt.Errorf("it answers %s", r.Status)
			}
			return nil
		},
	})
	t.Cleanup(func() {
		if !n.Running() {
			n.Restart() // Redis outlives an agent that is killed
		}
		n.LogFailure()
		n.Stop()
	})
	return n
}

func (n *node) url() string { return fmt.Sprintf("http://%s:%d/", n.host, n.OnPort) }

// mustRequest sends a request as a program does, and fails the test unless it succeeds.
func (n *node) mustRequest(method, path, contentType, body string) {
	n.t.Helper()
	if err := n.try(method, path, contentType, body); err != nil {
		n.t.Fatal(err)
	}
}

// try repeats a request while the agent is unavailable or overloaded.
func (n *node) try(method, path, contentType, body string) (err error) {
	header := http.Header{"Content-Type": {contentType}, "Idempotency-Key": {rand.Text()}, "X-Framedb-Meta-Note": {hostile}}
	if n.token != "" {
		header.Set("Authorization", "Bearer "+n.token)
	}
	eventually(func() bool {
		var status int
		status, err = n.request(method, path, header, body)
		return status != 0 && status != http.StatusTooManyRequests && status < 500
	})
	return err
}

func (n *node) request(method, path string, header http.Header, body string) (status int, err error) {
	req, err := http.NewRequestWithContext(n.t.Context(), method, n.url()+path, strings.NewReader(body))
	if err != nil {
		return 0, err
	}
	req.Header = header
	r, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0, err
	}
	defer r.Body.Close()
	if text, err := io.ReadAll(r.Body); err != nil || r.StatusCode >= 300 {
		return r.StatusCode, fmt.Errorf("%s %s: %s %s %v", method, path, r.Status, text, err)
	}
	return r.StatusCode, nil
}

// cameras makes cluster cameras and sources that write to it.
func (n *node) cameras(sources ...string) {
	n.t.Helper()
	n.mustRequest("POST", "v1/clusters?wait=3m", "application/json", `{"name":"cameras","node_tag":"node-1","replicas":1,"quorum":1,"max_memory":268435456}`)
	for _, s := range sources {
		n.mustRequest("POST", "v1/sources/"+s+"/mappings", "application/json", `{"node_tag":"node-1","metadata":{"groups":true,"ref_count":1}}`)
	}
}

// send writes frames of a source, each with another picture.
func (n *node) send(source string, frames int) {
	n.t.Helper()
	for i := range frames {
		n.mustRequest("POST", "v1/ingest/"+source+"?ack=master", "image/jpeg", picture(i))
	}
}

// streamFrames sends frames to a source continuously until the test ends.
func (n *node) streamFrames(source string) {
	n.t.Helper()
	ctx, stop := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		next := time.NewTicker(250 * time.Millisecond)
		defer next.Stop()
		for i := 0; ; i++ {
			select {
			case <-next.C:
				if r, err := http.Post(n.url()+"v1/ingest/"+source, "image/jpeg", strings.NewReader(picture(i))); err == nil {
					r.Body.Close() // the frame is lost if the agent is down
				}
			case <-ctx.Done():
				return
			}
		}
	}()
	n.t.Cleanup(func() { stop(); <-done })
}

// picture is a JPEG with a bar that moves.
func picture(i int) string {
	img := image.NewRGBA(image.Rect(0, 0, 640, 360))
	for y := range 360 {
		for x := range 640 {
			c := color.RGBA{40, uint8(90 + y/4), uint8(120 + x/6), 255}
			if d := x - i*40%640; d >= 0 && d < 60 {
				c = color.RGBA{240, 190, 60, 255}
			}
			img.SetRGBA(x, y, c)
		}
	}
	var b bytes.Buffer
	if err := jpeg.Encode(&b, img, nil); err != nil {
		panic(err) // writing to a buffer cannot fail
	}
	return b.String()
}
