//go:build e2e && slow

package e2e

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
)

const (
	promisedCluster = "promised"
	promisedObjects = "/v1/framedbs/" + promisedCluster + "/objects/"
)

// TestGuaranteesHoldOnPods checks the promises of guarantees.md for a cluster without backup that TestFaults leaves out.
func TestGuaranteesHoldOnPods(t *testing.T) {
	must(t, "label", "nodes", "--all", "framedb="+tag)
	createAgentsNamespace(t)
	installAgents(t)
	awaitDeployment(t, 1, 2, 3)
	createWith(t, promisedCluster, sized(3)+`, "down_after_ms": 5000`)

	for _, s := range []step{
		{"the limits of clients", checkClientLimits},
		{"a planned failover", failOverUnderWrites},
		{"a stalled master", stallMaster},
		{"stalled replicas", stallReplicas},
		{"a stalled API server", stallAPIServer},
		{"a full cluster", fillCluster},
		{"the loss of all members", killAllMembers},
		{"a new owner", cutOffOwner},
	} {
		eventually(t, 3*time.Minute, "the cluster is ready", ready(promisedCluster, 3))
		t.Run(s.name, s.run)
	}
}

// awaitReply repeats a command of redis-cli in a pod, with the deployment's password.
func awaitReply(t *testing.T, pod, command, want string) {
	t.Helper()
	const script = `REDISCLI_AUTH=$(cat /etc/framedb/redis-password) redis-cli `
	eventually(t, time.Minute, command+" answers "+want, func() error {
		got, err := kubectl("-n", namespace, "exec", pod, "-c", "sentinel", "--", "sh", "-c", script+command)
		if err == nil && !strings.Contains(got, want) {
			err = errors.New(got)
		}
		return err
	})
}

func wantRefusal(t *testing.T, method, path, body, want string) {
	t.Helper()
	if _, err := api(method, path, body); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("%s %s: got %v, want %s", method, path, err, want)
	}
}

// stall stops a process until the test ends.
func stall(t *testing.T, pid int) {
	kill(t, pid, syscall.SIGSTOP)
	t.Cleanup(func() { syscall.Kill(pid, syscall.SIGCONT) }) // a liveness probe may have ended it
}

func checkClientLimits(t *testing.T) {
	pod := master(t, promisedCluster)
	awaitReply(t, pod, "config get maxmemory-clients", fmt.Sprint(1<<30))
	awaitReply(t, pod, "config get client-output-buffer-limit", fmt.Sprint("normal ", 1<<30, 8<<20, 30))
	awaitReply(t, pod, "-p 26379 sentinel failover "+wire.MasterName, "NOPERM")
}

func failOverUnderWrites(t *testing.T) {
	checkWrites := keepWriting(t, promisedCluster)
	for range 3 {
		old := master(t, promisedCluster)
		mustAPI(t, "POST", "/v1/clusters/"+promisedCluster+"/failover", "{}")
		awaitReply(t, old, "info replication", "master_link_status:up")
	}
	checkWrites()
}

func stallMaster(t *testing.T) {
	old := master(t, promisedCluster)
	mustAPI(t, "PUT", promisedObjects+"before?ack=replicated:2", "kept")

	t.Run("is replaced", func(t *testing.T) {
		stall(t, process(t, old, "redis-server"))
		mustAPI(t, "PUT", promisedObjects+"during?ack=replicated:1", "kept")
	})

	awaitReply(t, old, "info replication", "master_link_status:up")
	mustAPI(t, "GET", promisedObjects+"before", "")
	mustAPI(t, "GET", promisedObjects+"during", "")
}

func stallReplicas(t *testing.T) {
	pod := master(t, promisedCluster)
	awaitReply(t, pod, "set frame kept", "OK")
	for _, p := range podsOf(t, promisedCluster) {
		if p.Metadata.Name != pod {
			stall(t, process(t, p.Metadata.Name, "redis-server"))
		}
	}

	wantRefusal(t, "PUT", promisedObjects+"alone?ack=replicated:1", "unconfirmed", ": 503")
	awaitReply(t, pod, "set other refused", "NOREPLICAS")
	awaitReply(t, pod, "get frame", "kept")
}

func stallAPIServer(t *testing.T) {
	text, readErr := os.ReadFile(os.Getenv("KUBELAB_RUN") + "/apiserver.pid")
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err = errors.Join(readErr, err); err != nil {
		t.Fatal(err)
	}
	stall(t, pid)

	wantRefusal(t, "GET", "/nodes/getNodes", "", ": 503")
	wantRefusal(t, "POST", "/v1/clusters?wait=0s", fmt.Sprintf(`{"name": "late", "node_tag": %q, %s}`, tag, sized(1)), ": 503")
	if _, err := api("PUT", promisedObjects+"unaffected", "kept"); err != nil {
		t.Error(err)
	}
}

func cutOffOwner(t *testing.T) {
	mustAPI(t, "PUT", promisedObjects+"owned?ack=replicated:2", "kept")
	before, err := show(nodeIPs()[0], promisedCluster)
	if err != nil {
		t.Fatal(err)
	}

	asked := labNode(1)
	if before.Status.Owner == asked.String() {
		asked = 2
	}

	owner := strings.TrimPrefix(before.Status.Owner, "node")
	node(t, "cut", owner)
	eventually(t, 3*time.Minute, "another agent owns the cluster", func() error {
		c, err := show(asked.ip(), promisedCluster)
		if err == nil && (c.Status.Owner == before.Status.Owner || c.Status.Phase != "degraded") {
			err = fmt.Errorf("got %+v", c.Status)
		}
		return err
	})

	node(t, "heal", owner)
	awaitDeployment(t, 1, 2, 3)
	eventually(t, 3*time.Minute, "the cluster is ready", ready(promisedCluster, 3))
	mustAPI(t, "GET", promisedObjects+"owned", "")
}

func fillCluster(t *testing.T) {
	pod := master(t, promisedCluster)
	const addFrames = `eval "for i = 1, 16 do redis.call('setrange', 'frame' .. redis.call('incr', 'n'), 1000000, 'x') end return 'stored'" 0`
	awaitReply(t, pod, addFrames, "OOM")
	awaitReply(t, pod, "info stats", "evicted_keys:0")

	mustAPI(t, "PATCH", "/v1/clusters/"+promisedCluster, `{"max_memory_policy": "allkeys-lru"}`)
	awaitReply(t, pod, addFrames, "stored")
}

func killAllMembers(t *testing.T) {
	mustAPI(t, "PUT", promisedObjects+"last?ack=replicated:2", "lost")
	var pids []int
	for _, p := range podsOf(t, promisedCluster) {
		pids = append(pids, process(t, p.Metadata.Name, "redis-server"))
	}
	for _, pid := range pids {
		kill(t, pid, syscall.SIGKILL)
	}

	eventually(t, 3*time.Minute, "the cluster returns, and reports its loss", func() error {
		c, err := getFrom[wire.Cluster](1, "/v1/clusters/"+promisedCluster)
		if c.Status.Phase != wire.PhaseReady || c.Status.DataLoss.At.IsZero() {
			return fmt.Errorf("got %+v, %v", c.Status, err)
		}
		return nil
	})
	wantRefusal(t, "GET", promisedObjects+"last", "", ": 404")
}
