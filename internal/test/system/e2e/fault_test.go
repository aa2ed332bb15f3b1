//go:build e2e

package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

const (
	faultCluster = "cluster-faults"
	// downAfter is what the cluster's Sentinels have; the default is a minute.
	downAfter = 5 * time.Second
	// longestStop is what Sentinel's failover needs: downAfter of silence; where
	// the dead master's process is back, and answers, two of its INFO periods of
	// 1 s more, until it is held for down as one that is no master. Then up to a
	// second until each Sentinel sees that, and another until it has asked the
	// others; up to a second more before one stands for election, and a second
	// for the votes; one INFO period until the new master says that it is one,
	// and one more until the other replica follows it, which acknowledges. The
	// last 2 s are for a machine of two cores that does all of this at once.
	longestStop = downAfter + 10*time.Second
	// maxAgentOutage is how long an agent may be unavailable.
	maxAgentOutage = 10 * time.Second
)

// TestFaults injects faults while cameras write. No acknowledged frame may be lost, and
// the deployment must recover completely.
func TestFaults(t *testing.T) {
	newCluster(t, faultCluster, 3)
	mustAPI(t, "PATCH", "/v1/clusters/"+faultCluster, fmt.Sprintf(`{"down_after_ms": %d}`, downAfter.Milliseconds()))
	mustAPI(t, "POST", "/v1/sources/"+probeSource+"/mappings", fmt.Sprintf(`{"node_tag": %q, "cluster": %q}`, tag, faultCluster))
	t.Cleanup(func() { api("DELETE", "/v1/sources/"+probeSource+"/mappings/"+tag, "") })
	s := &faultFixture{objects: remainingObjects(t, faultCluster), cameras: startCameras(t, faultCluster)}
	for _, f := range []struct {
		name string
		test func(*testing.T)
	}{
		{"the leader's agent is killed", s.leaderKilled},
		{"the master's Redis is killed", s.masterKilled},
		{"the master's node is off for 3 s", s.powerCycled},
		{"the master's node is lost and comes back", func(t *testing.T) { s.nodeOutage(t, "kill", "start") }},
		{"the master's node comes back with an empty disk", func(t *testing.T) { s.nodeOutage(t, "kill", "wipe", "start") }},
		{"the master's node has no network for a while", func(t *testing.T) { s.nodeOutage(t, "cut", "heal") }},
		{"a link is cut and mended", s.linkCut},
		{"the master's node is drained", s.drained},
		{"the configuration changes", s.reconfigured},
		{"the DaemonSet is updated", s.updated},
		{"there is no API server for a minute", s.noAPI},
	} {
		if !t.Run(f.name, f.test) {
			return // the others would begin with what this one left
		}
	}
}

func (s *faultFixture) leaderKilled(t *testing.T) {
	m, l := master(t, faultCluster), leader(t)
	s.fault(t, exemptions{}, func(p *apiProbe) {
		kill(t, agentOf(t, l), syscall.SIGKILL)
		killed := time.Now()
		for _, ip := range nodeIPs() {
			elapsed := eventually(t, time.Minute, "the agent of "+ip+" answers", p.checkRespondsAfter(ip, killed))
			t.Logf("leader %s killed → the agent of %s answers: %v", l, ip, elapsed.Round(100*time.Millisecond))
		}
	})
	checkMasterUnchanged(t, m)
}

func kill(t *testing.T, pid int, sig syscall.Signal) {
	t.Helper()
	if err := syscall.Kill(pid, sig); err != nil {
		t.Fatalf("kill -%d %d: %v", sig, pid, err)
	}
}

// masterKilled: the camera that is on the master's node reads by its socket,
// and then reads on from the next master, wherever that is.
func (s *faultFixture) masterKilled(t *testing.T) {
	m := master(t, faultCluster)
	on := nodeOf(t, m)
	s.fault(t, exemptions{}, func(*apiProbe) {
		if e, err := s.cameras.sample(on); err != nil || filepath.Base(e.Socket) != m+".sock" || podOf(e.Master.Host) != m {
			t.Errorf("the camera on the master's node has not read by its socket: %v, %v", e, err)
		}
		kill(t, process(t, m, "redis-server"), syscall.SIGKILL)
		s.failedOver(t, m, slices.Sorted(maps.Keys(s.cameras)))
	})
}

// failedOver waits until the cameras write to and read from another master.
func (s *faultFixture) failedOver(t *testing.T, was string, nodes []string) {
	t.Helper()
	start := time.Now()
	for _, n := range nodes {
		_, err := poll(2*time.Minute, func() error {
			e, err := s.cameras.sample(n)
			if err == nil && (podOf(e.Master.Host) == was || e.Master.Host == "") {
				err = fmt.Errorf("it reads from %q; it failed to %s", e.Master.Host, e.Failed)
			}
			return err
		})
		if err != nil {
			t.Fatalf("the camera of %s does not go on with another master than %s: %v\n%s", n, was, err, state())
		}
	}
	t.Logf("%s is gone → all cameras read from another master: %v", was, time.Since(start).Round(100*time.Millisecond))
}

// nodeOutage takes the master's node, and gives it back when Kubernetes has seen
// that it is gone.
func (s *faultFixture) nodeOutage(t *testing.T, victim string, back ...string) {
	m := master(t, faultCluster)
	on := nodeOf(t, m)
	number := strings.TrimPrefix(on, "node")
	s.fault(t, exemptions{cameras: []string{on}, agents: []string{on}}, func(p *apiProbe) {
		node(t, victim, number)
		isBack := false
		t.Cleanup(func() {
			if !isBack {
				for _, verb := range back {
					node(t, verb, number)
				}
			}
		})
		gone := time.Now()
		s.failedOver(t, m, s.others(on))
		must(t, "wait", "--for=condition=Ready=Unknown", "node/"+on, "--timeout=60s")
		for _, n := range s.others(on) {
			eventually(t, time.Minute, "the agent of "+n+" answers", p.checkRespondsAfter(ipOf(t, n), gone.Add(maxAgentOutage)))
		}
		isBack = true
		for _, verb := range back {
			node(t, verb, number)
		}
		start := time.Now()
		must(t, "wait", "--for=condition=Ready", "node/"+on, "--timeout=60s")
		eventually(t, time.Minute, "the agent of "+on+" answers", p.checkRespondsAfter(ipOf(t, on), start))
		t.Logf("%s is back → its agent answers: %v", on, time.Since(start).Round(100*time.Millisecond))
	})
}

// powerCycled restarts the master's node before Sentinel or Kubernetes declares it
// down. The master returns empty under its old name and must not wipe the replicas.
func (s *faultFixture) powerCycled(t *testing.T) {
	m := master(t, faultCluster)
	on := nodeOf(t, m)
	number := strings.TrimPrefix(on, "node")
	s.fault(t, exemptions{cameras: []string{on}, agents: []string{on}}, func(*apiProbe) {
		writeFrame(t, faultCluster, 3)
		node(t, "kill", number)
		time.Sleep(3 * time.Second) // the length of the fault, not a wait for a result
		node(t, "start", number)
		s.failedOver(t, m, s.others(on))
		eventually(t, 2*time.Minute, "the camera of "+on+" answers at its new address", func() error {
			s.cameras.find(t)
			_, err := s.cameras.sample(on)
			return err
		})
	})
	awaitFrame(t, faultCluster)
}

// linkCut has the master's node and another one not see each other, while both
// see the third: nobody has to fail over, and nobody does. The camera behind
// the cut cannot reach the master, and the agent on the one side not the leader
// if that is on the other.
func (s *faultFixture) linkCut(t *testing.T) {
	m, l := master(t, faultCluster), leader(t)
	on := nodeOf(t, m)
	far := s.others(on)[0]
	exempt := exemptions{cameras: []string{far}}
	switch l {
	case on:
		exempt.agents = []string{far}
	case far:
		exempt.agents = []string{on}
	}
	t.Logf("the master is on %s, the leader on %s, and %s is cut off from %s", on, l, far, on)
	link := []string{strings.TrimPrefix(on, "node"), strings.TrimPrefix(far, "node")}
	s.fault(t, exempt, func(p *apiProbe) {
		node(t, "cut", link[0], link[1])
		healed := false
		t.Cleanup(func() {
			if !healed {
				node(t, "heal", link[0], link[1])
			}
		})
		eventually(t, time.Minute, "the camera behind the cut has not written for longer than a failover takes", func() error {
			e, err := s.cameras.sample(far)
			if err == nil && e.LongestStop < longestStop {
				err = errors.New(e.String())
			}
			return err
		})
		if _, err := post(ipOf(t, far), "/cluster/getClusterInfo", fmt.Sprintf(`{"clusterName": %q}`, faultCluster)); err != nil {
			t.Errorf("the agent behind the cut does not answer what it knows: %v", err)
		}
		node(t, "heal", link[0], link[1])
		healed = true
		start := time.Now()
		for _, ip := range nodeIPs() {
			eventually(t, time.Minute, "the agent of "+ip+" answers", p.checkRespondsAfter(ip, start))
		}
		t.Logf("mended → all agents answer: %v", time.Since(start).Round(100*time.Millisecond))
	})
	checkMasterUnchanged(t, m)
}

// drained moves the master's pod away, and then all pods of a node that has
// two: one at a time, as the PodDisruptionBudget has it.
func (s *faultFixture) drained(t *testing.T) {
	s.fault(t, exemptions{}, func(*apiProbe) {
		budget := watchBudget(t)
		for _, choose := range []func() string{
			func() string { return nodeOf(t, master(t, faultCluster)) },
			func() string { return s.nodeOfTwo(t) },
		} {
			on := choose()
			start := time.Now()
			must(t, "drain", on, "--ignore-daemonsets", "--delete-emptydir-data", "--timeout=180s")
			t.Logf("%s drained in %v", on, time.Since(start).Round(100*time.Millisecond))
			eventually(t, 2*time.Minute, "the cluster is ready without "+on, ready(faultCluster, 3))
			must(t, "uncordon", on)
		}
		budget()
	})
}

// nodeOfTwo is the node that has two members.
func (s *faultFixture) nodeOfTwo(t *testing.T) string {
	t.Helper()
	seen := map[string]bool{}
	nodes := must(t, "-n", namespace, "get", "pods", "-l", "release="+faultCluster, "-o", "jsonpath={.items[*].spec.nodeName}")
	for _, n := range strings.Fields(nodes) {
		if seen[n] {
			return n
		}
		seen[n] = true
	}
	t.Fatalf("no node has two members: %s", nodes)
	return ""
}

// watchBudget follows the cluster's PodDisruptionBudget; what it returns ends
// that, and says whether it was kept.
func watchBudget(t *testing.T) (end func()) {
	t.Helper()
	var out bytes.Buffer
	watch := exec.Command("kubectl", "-n", namespace, "get", "poddisruptionbudget", faultCluster+"-redis-node", "--watch",
		"-o", `jsonpath={.status.currentHealthy} {.status.desiredHealthy}{"\n"}`)
	watch.Stdout = &out
	watch.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := watch.Start(); err != nil {
		t.Fatal(err)
	}
	return func() {
		watch.Process.Kill()
		watch.Wait()
		t.Logf("healthy and wanted members over time: %q", out.String())
		for line := range strings.Lines(out.String()) {
			var healthy, wanted int
			if _, err := fmt.Sscan(line, &healthy, &wanted); err != nil || wanted != 2 || healthy < wanted {
				t.Errorf("the budget was not kept: %q: %v", line, err)
			}
		}
	}
}

// reconfigured replaces all members one at a time. The master hands over and goes last.
func (s *faultFixture) reconfigured(t *testing.T) {
	m := master(t, faultCluster)
	was := podUIDs(t, faultCluster)
	s.fault(t, exemptions{}, func(*apiProbe) {
		budget := watchBudget(t)
		start := time.Now()
		mustAPI(t, "PATCH", "/v1/clusters/"+faultCluster+"?wait=0s", `{"max_memory": 134217728}`)
		eventually(t, 3*time.Minute, "all members have been made anew", func() error {
			for uid := range podUIDs(t, faultCluster) {
				if was[uid] {
					return errors.New("one has not")
				}
			}
			return ready(faultCluster, 3)()
		})
		t.Logf("changed → all members were made anew: %v", time.Since(start).Round(100*time.Millisecond))
		budget()
	})
	last := must(t, "-n", namespace, "get", "pods", "-l", "release="+faultCluster, "--sort-by=.metadata.creationTimestamp", "-o", "jsonpath={.items[-1:].metadata.name}")
	if last != m {
		t.Errorf("the last one that was made anew is %s; want the master of before, %s", last, m)
	}
}

func (s *faultFixture) updated(t *testing.T) {
	m := master(t, faultCluster)
	s.fault(t, exemptions{}, func(*apiProbe) {
		start := time.Now()
		must(t, "-n", namespace, "rollout", "restart", "daemonset/framedb-agent")
		must(t, "-n", namespace, "rollout", "status", "daemonset/framedb-agent", "--timeout=180s")
		t.Logf("updated in %v", time.Since(start).Round(100*time.Millisecond))
	})
	checkMasterUnchanged(t, m)
}

// noAPI stops the API server, and kills the master's Redis: the kubelet starts
// it again, and it comes back empty. Nobody can be asked what runs where.
func (s *faultFixture) noAPI(t *testing.T) {
	const outage = time.Minute
	m := master(t, faultCluster)
	redis := process(t, m, "redis-server")
	pid, err := os.ReadFile(os.Getenv("KUBELAB_RUN") + "/apiserver.pid")
	if err != nil {
		t.Fatal(err)
	}
	apiserver, err := strconv.Atoi(strings.TrimSpace(string(pid)))
	if err != nil {
		t.Fatal(err)
	}
	s.fault(t, exemptions{}, func(*apiProbe) {
		kill(t, apiserver, syscall.SIGSTOP)
		defer syscall.Kill(apiserver, syscall.SIGCONT)
		stopped := time.Now()
		kill(t, redis, syscall.SIGKILL)
		s.failedOver(t, m, slices.Sorted(maps.Keys(s.cameras)))
		_, err := poll(2*outage, func() error {
			if time.Since(stopped) < outage {
				return errors.New("it is not over")
			}
			return nil
		})
		if err != nil {
			t.Error(err)
		}
	})
}
