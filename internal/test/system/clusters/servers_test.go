package clusters

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// The node gets a new address and loses the old one. Its members follow with their frames.
func TestMembersFollowNewAddress(t *testing.T) {
	t.Parallel()
	const before, after = "10.88.0.1", "10.88.0.2"
	l, p := agenttest.NewLab(t, 1), agenttest.New(t)
	p.Prefix, p.Host, p.ViaSocket = l.On(1), before, true
	p.StartReady()
	p.Change(http.MethodPost, "/v1/clusters?wait=120s", `{"name": "c", "node_tag": "node-1", "replicas": 2, "quorum": 1}`)
	p.Change(http.MethodPost, "/v1/sources/cam/mappings", `{"node_tag": "node-1"}`)
	p.Change(http.MethodPut, "/v1/frames/cam/cam%3F0%3F0__1/8x8", "pixels")

	l.IP("-n %s addr del %s/24 dev eth0", l.Namespace(1), before)
	l.IP("-n %s addr add %s/24 dev eth0", l.Namespace(1), after)
	p.AwaitStatus(6, "no longer has its address "+before)
	p.MustStop()
	p.Host = after
	p.StartReady()
	api, key := p.Client(), wire.NewFrameKey("cam", 0, 0, 1).Data("8x8")
	testkit.Until(t, "the cluster is ready at the new address", func() error {
		c, err := api.Cluster(t.Context(), "c")
		members, errMembers := api.Instances(t.Context(), client.InstanceQuery{Cluster: "c"})
		if c.Status.Phase != wire.PhaseReady || slices.ContainsFunc(members, func(m wire.Resolved) bool { return m.Host != after }) {
			return fmt.Errorf("%+v, %+v", c.Status, members)
		}
		return errors.Join(err, errMembers)
	})
	if data, err := api.ReadFrame(t.Context(), "cam", "", key); err != nil || string(data) != "pixels" {
		t.Errorf("the frame is %q, %v", data, err)
	}
}

func TestFrozenForwarderIsReplaced(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t)
	p.Change(http.MethodPost, "/v1/clusters?wait=120s", `{"name": "c", "node_tag": "node-1", "replicas": 1, "quorum": 1}`)
	forwarder := func() (pid int) {
		text, _ := os.ReadFile(filepath.Join(p.ClusterDir("c"), "forwarder.pid"))
		fmt.Sscan(string(regexp.MustCompile(`\d+`).Find(text)), &pid)
		return pid
	}
	awaitForwarder := func(former int) (pid int) {
		testkit.Until(t, "a new forwarder", testkit.Holds(func() bool {
			p.Call(http.MethodPost, "/v1/clusters/c/sync", "")
			pid = forwarder()
			return pid != 0 && pid != former
		}))
		return pid
	}
	frozen := awaitForwarder(0)
	if err := syscall.Kill(frozen, syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	awaitForwarder(frozen)
	if err := syscall.Kill(frozen, 0); !errors.Is(err, syscall.ESRCH) {
		t.Errorf("the frozen forwarder is still there: %v", err)
	}
}

// The agent runs as under its systemd unit: with CAP_LEASE, and in a new mount namespace at
// each start.
func TestServersRunUnderSystemdSandbox(t *testing.T) {
	t.Parallel()
	if os.Getuid() != 0 {
		t.Skip("mount namespaces need root")
	}
	p := agenttest.New(t)
	p.Attr = syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNS, AmbientCaps: []uintptr{unix.CAP_LEASE}}
	p.StartReady()
	p.Change(http.MethodPost, "/v1/clusters?wait=120s", `{"name": "c", "node_tag": "node-1", "replicas": 1, "quorum": 1}`)
	servers := p.PIDs("redis")
	if len(servers) != 2 {
		t.Fatalf("the servers are %v", servers)
	}
	for _, pid := range servers {
		if status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid)); err != nil || !bytes.Contains(status, []byte("CapAmb:\t0000000000000000")) {
			t.Errorf("process %d has inherited a capability: %s, %v", pid, regexp.MustCompile(`CapAmb.*`).Find(status), err)
		}
	}
	p.MustStop()
	pidFiles, _ := filepath.Glob(filepath.Join(p.ClusterDir("c"), "0", "*.pid"))
	for _, file := range pidFiles { // the agent has to find the servers in the process table
		os.Remove(file)
	}
	p.StartReady()
	p.Change(http.MethodPost, "/v1/clusters/c/sync", "")
	p.AwaitStatus(0, " ready ")
	if now := p.PIDs("redis"); len(pidFiles) != 2 || !slices.Equal(now, servers) {
		t.Errorf("without the files %v, the servers %v have become %v", pidFiles, servers, now)
	}
}
