//go:build e2e && slow

package e2e

import (
	"bufio"
	"context"
	"errors"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// TestFailoversKeepTheirPromisesOnPods adds a second fault to the failovers of TestGuaranteesHoldOnPods.
func TestFailoversKeepTheirPromisesOnPods(t *testing.T) {
	if err := deployAgents(); err != nil {
		t.Fatal(err)
	}
	createWith(t, promisedCluster, sized(3)+`, "down_after_ms": 5000`)

	for _, s := range []step{
		{"a master with one of two replicas", stallOneReplica},
		{"an owner that dies in a hand-over", killOwnerInHandover},
		{"replicas that were long disconnected", killMasterOfDisconnectedReplicas},
		{"cameras on a dead node", killNodeWithCameras},
	} {
		eventually(t, 3*time.Minute, "the cluster is ready", ready(promisedCluster, 3))
		t.Run(s.name, s.run)
	}
}

func promisedReplicas(t *testing.T) (pods []string) {
	current := master(t, promisedCluster)
	for _, p := range podsOf(t, promisedCluster) {
		if p.Metadata.Name != current {
			pods = append(pods, p.Metadata.Name)
		}
	}
	return pods
}

func stallOneReplica(t *testing.T) {
	stall(t, process(t, promisedReplicas(t)[0], "redis-server"))

	mustAPI(t, "PUT", promisedObjects+"once?ack=replicated:1", "confirmed")
	wantRefusal(t, "PUT", promisedObjects+"twice?ack=replicated:2", "unconfirmed", ": 503")
}

func killOwnerInHandover(t *testing.T) {
	c, err := show(nodeIPs()[0], promisedCluster)
	if err != nil {
		t.Fatal(err)
	}
	pid, old := agentOf(t, c.Status.Owner), master(t, promisedCluster)
	log := followAgentLog(t, c.Status.Owner)
	checkWrites := keepWriting(t, promisedCluster)

	inBackground(t, func(context.Context) {
		_, _ = api("POST", "/v1/clusters/"+promisedCluster+"/failover", "{}") // its agent may die
	})
	for !strings.Contains(log.Text(), "start a failover") {
		if !log.Scan() {
			t.Fatal("got the end of the owner's log, want a hand-over")
		}
	}
	kill(t, pid, syscall.SIGKILL)

	mustAPI(t, "PUT", promisedObjects+"after?ack=replicated:2", "kept")
	eventually(t, 3*time.Minute, "the cluster is ready", ready(promisedCluster, 3))
	t.Logf("the master was %s, and is %s", old, master(t, promisedCluster))
	checkWrites()
}

// followAgentLog returns the lines of an agent's log for some minutes, from the first one on.
func followAgentLog(t *testing.T, node string) *bufio.Scanner {
	pod, err := findPod(namespace, "app=framedb-agent", "spec.nodeName="+node)
	if err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, "kubectl", "-n", namespace, "logs", "--follow", pod.Metadata.Name)
	out, err := cmd.StdoutPipe()
	if err = errors.Join(err, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })

	log := bufio.NewScanner(out)
	log.Scan()
	return log
}

// asAgent runs redis-cli in a pod with the agents' login.
func asAgent(t *testing.T, pod, command string) string {
	return must(t, redisAsAgent(pod, command)...)
}

// redisAsAgent returns the arguments of kubectl that run a command of Redis as the agents' user.
func redisAsAgent(pod, command string) []string {
	const script = `REDISCLI_AUTH=$(cat /etc/framedb/peer-password) redis-cli --user framedb-agent `
	return []string{"-n", namespace, "exec", pod, "-c", "sentinel", "--", "sh", "-c", script + command}
}

// overAMinute is more than ten times the cluster's down_after_ms.
var overAMinute = regexp.MustCompile(`master_link_down_since_seconds:([6-9]\d|\d{3})`)

func killMasterOfDisconnectedReplicas(t *testing.T) {
	mustAPI(t, "PUT", promisedObjects+"early?ack=replicated:2", "kept")
	old, replicas := master(t, promisedCluster), promisedReplicas(t)
	for _, pod := range replicas {
		asAgent(t, pod, "config set masteruser nobody")
		asAgent(t, pod, "client kill type master")
	}
	eventually(t, 3*time.Minute, "a long disconnection", func() error {
		if info := asAgent(t, replicas[1], "info replication"); !overAMinute.MatchString(info) {
			return errors.New(info)
		}
		return nil
	})

	kill(t, process(t, old, "redis-server"), syscall.SIGKILL)
	for _, pod := range replicas {
		asAgent(t, pod, "config set masteruser framedb-replica")
	}

	eventually(t, 3*time.Minute, "the cluster is ready", ready(promisedCluster, 3))
	awaitReply(t, old, "info replication", "master_link_status:up")
	mustAPI(t, "GET", promisedObjects+"early", "")
}

func killNodeWithCameras(t *testing.T) {
	mustAPI(t, "DELETE", "/v1/clusters/"+promisedCluster+"?wait=0s", "")
	eventually(t, 2*time.Minute, "the cluster leaves nothing", func() error { return checkRemoved(t, promisedCluster) })

	s := startSite(t)
	s.awaitCameras(map[wire.NodeName]int{"node1": 2, "node2": 2, "node3": 2})

	all := s.agents
	node(t, "kill", "3")
	s.agents = all[:2]
	s.awaitCameras(map[wire.NodeName]int{"node1": 3, "node2": 3})

	node(t, "start", "3")
	s.agents = all
	s.awaitClusters()
}
