package agent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/actors/ingest"
	"github.com/framedb/framedb/agent/internal/commands"
	"github.com/framedb/framedb/agent/internal/config"
	"github.com/framedb/framedb/internal/testkit/agenttest"
	"github.com/framedb/framedb/internal/testkit/polltest"
	"github.com/framedb/framedb/internal/testkit/proctest"
)

func TestMain(m *testing.M) {
	if kind := os.Getenv(programEnv); kind != "" {
		os.Exit(programChild(context.Background(), kind))
	}
	agenttest.RunCommand(Version(), func(root *cobra.Command) { root.AddCommand(commands.Agent(runChild), ForwardCommand()) })
	os.Exit(m.Run())
}

// A child that is ready logs the address of its REST API, followed by isReady.
const isReady = " is the ready API\n"

// runChild is Run with the changes that tests ask for in the environment.
func runChild(ctx context.Context, cfg Config, log *slog.Logger, _ func(Config)) error {
	if os.Getenv(forwardersEnv) == "" {
		config.ExtraOf(&cfg).Forwarder = ""
	}
	if size := os.Getenv(tmpfsEnv); size != "" {
		if err := mountTmpfs(cfg.DataDir, size); err != nil {
			return err
		}
	}
	log = withPanics(log, &cfg)
	return Run(ctx, cfg, log, func(c Config) { fmt.Fprint(os.Stderr, c.Listen+isReady) })
}

// debugLog makes an agent log each request and each step of its start and stop.
const debugLog = "FRAMEDB_LOG_LEVEL=debug"

// proc drives an agenttest.Agent and its REST API, and fails the test on errors.
type proc struct {
	t       *testing.T
	process *agenttest.Agent
	dir     string
	// The agent and its Redis listen on host. Changes of host and env apply from the next start.
	host string
	env  []string
	addr string // of the REST API, once ready
}

func newProc(t *testing.T) *proc {
	t.Helper()
	a := agenttest.New(t)
	a.Binary = os.Args[0] // only this binary has runChild
	return &proc{t: t, process: a, dir: a.Dir, host: a.Host}
}

// start runs the agent without waiting for it. Like a user's single agent, it has free ports and
// the default ingest_spill_after.
func (p *proc) start(args ...string) {
	p.t.Helper()
	free := net.JoinHostPort(p.host, "0")
	p.process.Env = append([]string{"FRAMEDB_RAFT_BIND=" + free, "FRAMEDB_GOSSIP_BIND=" + free, fmt.Sprint("FRAMEDB_INGEST_SPILL_AFTER=", ingest.DefaultSpillAfter)}, p.env...)
	p.process.Host, p.addr = p.host, ""
	p.process.Log.Mark()
	if err := p.process.Start(args...); err != nil {
		p.t.Fatal(err)
	}
}

// startReady runs the agent and waits until it is ready.
func (p *proc) startReady(args ...string) {
	p.t.Helper()
	p.start(args...)
	p.awaitReady()
}

// awaitReady waits until an agent that was started is ready. It sends no request.
func (p *proc) awaitReady() {
	p.t.Helper()
	polltest.Until(p.t, "the agent starts", polltest.Holds(func() bool { return p.process.Log.Since(isReady) }))
	log := p.log()
	log = log[:strings.LastIndex(log, isReady)]
	p.addr = log[strings.LastIndex(log, "\n")+1:]
}

// runFailing runs an agent that is expected to fail, and returns its output.
func (p *proc) runFailing(args ...string) string {
	p.t.Helper()
	p.start(args...)
	var exit *exec.ExitError
	if err := p.process.Wait(); !errors.As(err, &exit) || !exit.Exited() {
		p.t.Fatalf("the agent has not failed: %v", err)
	}
	return p.log()
}

func (p *proc) log() string { return p.process.Log.All() }

func (p *proc) kill() { p.process.Kill() }

// term ends the agent as Kubernetes and systemd do.
func (p *proc) term() {
	p.t.Helper()
	if err := p.process.Stop(); err != nil {
		p.t.Fatalf("SIGTERM: %v", err)
	}
}

// redisPIDs finds the Redis and Sentinel processes whose files are below the
// data directory.
func (p *proc) redisPIDs() []int { return p.pidsOf("redis") }

// pidsOf finds the processes of a program whose files are below the data directory.
func (p *proc) pidsOf(program string) []int { return proctest.Below(p.dir, program) }

// call sends one request; body is JSON text. It returns the status and the
// decoded answer.
func (p *proc) call(method, path, body string) (int, map[string]any) {
	p.t.Helper()
	req, err := http.NewRequest(method, "http://"+p.addr+path, strings.NewReader(body))
	if err != nil {
		p.t.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/json")
	res, err := p.http().Do(req)
	if err != nil {
		p.t.Fatalf("%s %s: %v", method, path, err)
	}
	defer res.Body.Close()
	b, err := io.ReadAll(res.Body)
	if err != nil {
		p.t.Fatalf("%s %s: %v", method, path, err)
	}
	answer := map[string]any{}
	if err := json.Unmarshal(b, &answer); err != nil {
		p.t.Fatalf("%s %s: %s: %v", method, path, b, err)
	}
	return res.StatusCode, answer
}

// http returns a client for the agent's unix socket, which works across network
// namespaces.
func (p *proc) http() *http.Client {
	if len(p.process.Prefix) == 0 {
		return http.DefaultClient
	}
	return &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", p.process.Socket())
		},
	}}
}

// post calls a compatibility endpoint and requires success.
func (p *proc) post(path, body string) any {
	p.t.Helper()
	status, answer := p.call(http.MethodPost, path, body)
	if status != 200 || answer["success"] != true {
		p.t.Fatalf("POST %s %s: %d %v", path, body, status, answer)
	}
	return answer["result"]
}

// eventually polls until f returns nil. It fails the test after two minutes. Most checks ask an
// agent, which is expensive under the race detector, so the pause grows with their duration.
func eventually(t *testing.T, f func() error) {
	t.Helper()
	polltest.Until(t, "waiting", func() error {
		began := time.Now()
		err := f()
		if err != nil {
			<-time.After(min(20*time.Since(began), 250*time.Millisecond))
		}
		return err
	})
}

// password returns the password that the agent generated.
func (p *proc) password() string {
	p.t.Helper()
	b, err := os.ReadFile(filepath.Join(p.dir, "password"))
	if err != nil {
		p.t.Fatal(err)
	}
	return strings.TrimSpace(string(b))
}
