//go:build e2e

package e2e

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// faultFixture is a cluster with a camera on each node, which all faults share.
type faultFixture struct {
	cameras cameras
	objects string // the cluster's objects at the start
}

// exemptions lists the nodes whose camera cannot reach the master, or whose agent cannot
// reach the leader, during a fault.
type exemptions struct{ cameras, agents []string }

// fault injects a fault, waits for the recovery and checks the consequences. It checks
// durations only with E2E_MEASURE, which needs an idle machine.
func (s *faultFixture) fault(t *testing.T, exempt exemptions, inject func(*apiProbe)) {
	t.Helper()
	s.waitHealthy(t)
	for n := range s.cameras {
		eventually(t, time.Minute, "the camera of "+n+" begins anew", func() error { return s.cameras.reset(n) })
	}
	p := startAPIProbe(t, faultCluster)
	inject(p)
	s.waitHealthy(t)
	p.stop()
	for _, n := range slices.Sorted(maps.Keys(s.cameras)) {
		e, err := s.cameras.sample(n)
		t.Logf("camera of %s: %v", n, e)
		if err != nil || e.Lost+e.Changed > 0 {
			t.Errorf("the camera of %s: %d frames lost, %d changed: %v", n, e.Lost, e.Changed, err)
		}
		if measures() && e.LongestStop > longestStop && !slices.Contains(exempt.cameras, n) {
			t.Errorf("the writes of %s stopped for %v; want at most %v. What failed last was to %s", n, e.LongestStop, longestStop, e.Failed)
		}
	}
	for i, ip := range nodeIPs() {
		n := fmt.Sprintf("node%d", i+1)
		elapsed, cause := p.longestOf(ip)
		t.Logf("agent of %s: did not answer for at most %v: %v", n, elapsed.Round(10*time.Millisecond), cause)
		if measures() && elapsed > maxAgentOutage && !slices.Contains(exempt.agents, n) {
			t.Errorf("the agent of %s did not answer for %v; want at most %v: %v", n, elapsed, maxAgentOutage, cause)
		}
	}
}

// waitHealthy waits until agents, cluster and cameras are healthy.
func (s *faultFixture) waitHealthy(t *testing.T) {
	t.Helper()
	for _, ip := range nodeIPs() {
		eventually(t, time.Minute, "the agent of "+ip+" sees all", func() error {
			st, err := status(ip)
			if err != nil {
				return err
			}
			for _, m := range st.Members {
				if !m.Alive {
					return fmt.Errorf("%s is not alive", m.Name)
				}
				if !m.Voter { // the next fault would cost the majority
					return fmt.Errorf("%s has no vote", m.Name)
				}
			}
			if len(st.Members) != len(nodeIPs()) || st.Leader == "" {
				return fmt.Errorf("%+v", st)
			}
			return nil
		})
	}
	eventually(t, 2*time.Minute, "the cluster is ready", ready(faultCluster, 3))
	eventually(t, time.Minute, "each is in its place", func() error { return s.checkHealthy(t) })
	must(t, "-n", namespace, "rollout", "status", "daemonset/camera", "--timeout=60s")
	s.cameras.find(t)
	m := master(t, faultCluster)
	local := nodeOf(t, m)
	for n := range s.cameras {
		eventually(t, time.Minute, "the camera of "+n+" goes on", s.cameras.keepWriting(t, n, m))
		eventually(t, time.Minute, "the camera of "+n+" reads by the socket where there is one", func() error {
			e, err := s.cameras.sample(n)
			if err == nil && (e.Socket != "") != (local == n) {
				err = fmt.Errorf("the master is on %s: %v", local, e)
			}
			return err
		})
	}
}

// checkHealthy checks that the cluster has its original objects, one master and the right
// sockets.
func (s *faultFixture) checkHealthy(t *testing.T) error {
	if now := remainingObjects(t, faultCluster); now != s.objects {
		return fmt.Errorf("there is\n%s\nthere was\n%s", now, s.objects)
	}
	m := master(t, faultCluster)
	want := map[string]bool{}
	for _, p := range podsOf(t, faultCluster) {
		pod, on := p.Metadata.Name, p.Spec.NodeName
		if on == "" || p.Metadata.DeletionTimestamp != "" {
			return fmt.Errorf("the pod %s has no node or ends", pod)
		}
		want[on+"/"+pod+".sock"] = true
		if pod == m {
			want[on+"/"+tag+".sock"] = true
			want[on+"/_"+faultCluster+".sock"] = true
		}
		role, err := application(on, "-s", "/sockets/"+pod+".sock", "role")
		if err != nil || strings.HasPrefix(role, "master") != (pod == m) {
			return fmt.Errorf("the master is %s, and %s says %q: %w", m, pod, role, err)
		}
	}
	return checkSockets(want)
}

// checkSockets checks that exactly these sockets exist.
func checkSockets(want map[string]bool) error {
	found, err := filepath.Glob(os.Getenv("KUBELAB_RUN") + "/nodes/*/fs/var/lib/framedb/sockets/*")
	if err != nil {
		return err
	}
	present := map[string]bool{}
	for _, f := range found {
		n, _, _ := strings.Cut(strings.TrimPrefix(f, os.Getenv("KUBELAB_RUN")+"/nodes/"), "/")
		if name := filepath.Base(f); !strings.HasPrefix(name, "agent.sock") { // also agent.sock.shm
			present["node"+n+"/"+name] = true
		}
	}
	if !maps.Equal(present, want) {
		return fmt.Errorf("there are the sockets %v, want %v", slices.Sorted(maps.Keys(present)), slices.Sorted(maps.Keys(want)))
	}
	return nil
}

func ipOf(t *testing.T, node string) string {
	t.Helper()
	n, err := strconv.Atoi(strings.TrimPrefix(node, "node"))
	if err != nil {
		t.Fatal(err)
	}
	return nodeIPs()[n-1]
}

func leader(t *testing.T) string {
	t.Helper()
	var s agentStatus
	eventually(t, time.Minute, "there is a leader", func() (err error) {
		if s, err = status(nodeIPs()[0]); err == nil && s.Leader == "" {
			err = errors.New("there is none")
		}
		return err
	})
	return s.Leader
}

// others are the nodes but one.
func (s *faultFixture) others(node string) []string {
	all := slices.Sorted(maps.Keys(s.cameras))
	return slices.DeleteFunc(all, func(n string) bool { return n == node })
}

// checkMasterUnchanged checks that the master has not changed.
func checkMasterUnchanged(t *testing.T, was string) {
	t.Helper()
	if now := master(t, faultCluster); now != was {
		t.Errorf("the master was %s and is %s, which nothing asked for", was, now)
	}
}
