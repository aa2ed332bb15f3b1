package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/prometheus/procfs"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

const (
	benchTag     wire.NodeTag     = "node-1"
	benchCluster wire.ClusterName = "bench"
	benchSource  wire.SourceID    = "bench"
)

// agent is an agent process with its data directory.
type agent struct {
	*server
	binary      string
	dir, socket string
	s3Addr      string // empty without enableS3
	args, env   []string
	api         *client.Client
}

// newAgent prepares an agent without starting it.
func (b *bench) newAgent() *agent {
	if _, err := exec.LookPath(b.binary); err != nil {
		check(fmt.Errorf("%w; run make build, or give -agent", err))
	}
	a := &agent{binary: b.binary, dir: b.tempDir()}
	a.socket = filepath.Join(a.dir, "agent.sock")
	a.args = []string{"agent", "--dev", "--data-dir", a.dir, "--listen", "127.0.0.1:0"}
	// The ports avoid those of a deployment that already runs on this machine.
	a.env = []string{"FRAMEDB_STOP_PROCESSES_ON_EXIT=true", "FRAMEDB_REDIS_PORT=17379", "FRAMEDB_SENTINEL_PORT=27379"}
	a.api = must(client.New(configFor(a)))
	b.cleanup(func() error {
		a.api.Close()
		for _, pid := range a.serverPIDs("redis") { // Redis outlives an agent that was killed
			syscall.Kill(pid, syscall.SIGKILL)
		}
		return nil
	})
	return a
}

// writeSecret uses the default file, because releases refuse settings that they do not know.
func (a *agent) writeSecret(secret string) {
	check(os.WriteFile(filepath.Join(a.dir, "secret"), []byte(secret), 0o600))
}

// newReleasedAgent returns an agent of -release that can run beside one of newAgent.
func (b *bench) newReleasedAgent() *agent {
	a := b.newAgent()
	a.binary = b.release
	a.env = append(a.env, "FRAMEDB_REDIS_PORT=17479", "FRAMEDB_SENTINEL_PORT=27479")
	return a
}

func configFor(agents ...*agent) (cfg client.Config) {
	for _, a := range agents {
		cfg.Addrs = append(cfg.Addrs, "unix://"+a.socket)
	}
	return cfg
}

// start starts or restarts agents, and waits until all are ready.
func (b *bench) start(agents ...*agent) {
	for _, a := range agents {
		a.server = b.startServer(command(a.binary, a.args, a.env...), a.dir)
	}
	for _, a := range agents {
		a.await(b.ctx, func(context.Context) error {
			conn, err := dialHTTP("unix", a.socket)
			if err != nil {
				return err
			}
			defer conn.Close()
			return conn.do(getRequest("/readyz"))
		})
	}
}

// serverPIDs finds the processes of a program whose working directory is below the agent's.
func (a *agent) serverPIDs(program string) (pids []int) {
	all, _ := procfs.AllProcs()
	for _, p := range all {
		cwd, _ := p.Cwd()
		exe, _ := p.Executable()
		if strings.HasPrefix(cwd, a.dir+"/") && strings.Contains(filepath.Base(exe), program) {
			pids = append(pids, p.PID)
		}
	}
	return pids
}

func (b *bench) createCluster(a *agent, members int) {
	spec := wire.ClusterSpec{NodeTag: benchTag, Replicas: members, Quorum: members/2 + 1}
	status := must(a.api.CreateCluster(b.ctx, wire.CreateCluster{Name: benchCluster, ClusterSpec: spec}, timeout)).Status
	if status.Phase != wire.PhaseReady {
		check(fmt.Errorf("cluster is %s after %v: %s", status.Phase, timeout, status.Reason))
	}
}

func (b *bench) mapSource(api *client.Client, source wire.SourceID, metadata json.RawMessage) {
	must(api.CreateMapping(b.ctx, source, wire.CreateMapping{NodeTag: benchTag, Cluster: benchCluster, Metadata: metadata}))
}

// measureAgent measures the start time and the idle memory of an agent.
func measureAgent(b *bench) {
	var took []float64
	for range b.starts {
		a, start := b.newAgent(), time.Now()
		b.start(a)
		took = append(took, time.Since(start).Seconds()*1e3)
		check(a.stop())
	}
	b.report("agent, start to ready", median(took), "ms", goal{upper: 2000})

	a := b.newAgent()
	reportIdle := func(label string) {
		retry.Sleep(b.ctx, b.idle)
		check(b.ctx.Err())
		now, _ := memoryMiB(a.Pid)
		b.report("memory of an idle agent, "+label, now, "MiB", goal{upper: 60})
	}
	b.start(a)
	reportIdle("no cluster")
	b.createCluster(a, 3)
	reportIdle("one cluster of 3")
}
