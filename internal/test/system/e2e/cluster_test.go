//go:build e2e

package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const create = `{"clusterName": %q, "nodeTag": "node-1", "replicas": %d, "enableMetrics": true, "quorum": 2}`

// newCluster makes a cluster by the first FrameDB's request and removes it with the test.
func newCluster(t *testing.T, name string, replicas int) {
	t.Helper()
	start := time.Now()
	call(t, "/cluster/createCluster", fmt.Sprintf(create, name, replicas))
	t.Cleanup(func() {
		call(t, "/cluster/removeCluster", fmt.Sprintf(`{"clusterName": %q}`, name))
		eventually(t, time.Minute, name+" leaves nothing", func() error { return checkRemoved(t, name) })
	})
	eventually(t, 60*time.Second, name+" is ready", ready(name, replicas))
	t.Logf("%s: created → ready in %v", name, time.Since(start).Round(100*time.Millisecond))
}

func master(t *testing.T, name string) string {
	t.Helper()
	var at struct{ MasterHost string }
	err := json.Unmarshal(call(t, "/discovery/getClusterMaster", fmt.Sprintf(`{"clusterName": %q}`, name)), &at)
	if err != nil {
		t.Fatal(err)
	}
	pod, _, _ := strings.Cut(at.MasterHost, ".")
	return pod
}

func TestClusterSurvivesMasterKill(t *testing.T) {
	const name = "cluster-alpha"
	newCluster(t, name, 3)
	host := name + "-redis." + namespace + ".svc.cluster.local"
	must(t, "-n", namespace, "wait", "--for=condition=Ready", "pods", "-l", "release="+name, "--timeout=60s")

	old := master(t, name)
	on := nodeOf(t, old)
	if out, err := application("node1", "-h", memberHost(name, old), "set", "k", "before"); err != nil || out != "OK" {
		t.Fatalf("write by TCP: %s %v", out, err)
	}
	eventually(t, time.Minute, "read by the Service", func() error {
		out, err := application("node2", "-h", host, "get", "k")
		if err == nil && out != "before" {
			err = fmt.Errorf("%q", out)
		}
		return err
	})
	eventually(t, time.Minute, "write and read by the tag's socket on the master's node", func() error {
		if out, err := application(on, "-s", "/sockets/"+tag+".sock", "set", "s", "socket"); err != nil || out != "OK" {
			return fmt.Errorf("%s %w", out, err)
		}
		_, err := application(on, "-s", "/sockets/"+tag+".sock", "get", "s")
		return err
	})

	must(t, "-n", namespace, "delete", "pod", old, "--wait=false")
	start := time.Now()
	var now string
	eventually(t, time.Minute, "another member is master and takes writes", func() error {
		var at struct{ MasterHost string }
		result, err := post(nodeIPs()[0], "/discovery/getClusterMaster", fmt.Sprintf(`{"clusterName": %q}`, name))
		if err != nil {
			return err
		}
		if err := json.Unmarshal(result, &at); err != nil {
			return err
		}
		if now, _, _ = strings.Cut(at.MasterHost, "."); now == old {
			return errors.New("still " + now)
		}
		_, err = application("node1", "-h", at.MasterHost, "set", "after", "1")
		return err
	})
	t.Logf("master deleted → the next one takes writes: %v", time.Since(start).Round(100*time.Millisecond))
	if out, err := application("node1", "-h", memberHost(name, now), "get", "k"); err != nil || out != "before" {
		t.Errorf("what was written is %q, %v", out, err)
	}
	eventually(t, 60*time.Second, "all are well again", ready(name, 3))
	on = nodeOf(t, now)
	eventually(t, time.Minute, "the tag's socket leads to the new master", func() error {
		_, err := application(on, "-s", "/sockets/"+tag+".sock", "set", "s", "again")
		return err
	})
	followsTheMaster(t, name)
}

// followsTheMaster checks the addresses for clients without Sentinel, before and
// after a planned failover.
func followsTheMaster(t *testing.T, name string) {
	t.Helper()
	service := name + "-redis-master." + namespace + ".svc.cluster.local"
	mapping := fmt.Sprintf(`{"sourceId": "old-camera", "nodeTag": %q}`, tag)
	if got := call(t, "/routing/createMapping", mapping); !strings.Contains(string(got), `"serviceName":"`+service+`"`) {
		t.Errorf("the mapping does not name %s: %s", service, got)
	}
	call(t, "/routing/removeMapping", mapping)
	writes := func() error {
		_, err := application(nodeOf(t, master(t, name)), "-s", "/sockets/_"+name+".sock", "incr", "n")
		for _, node := range []string{"node1", "node2", "node3"} {
			_, refused := application(node, "-h", service, "incr", "n")
			err = errors.Join(err, refused)
		}
		return err
	}
	eventually(t, time.Minute, "the master Service and the cluster's socket take writes", writes)
	eventually(t, 2*time.Minute, "a planned failover", func() error {
		_, err := api("POST", "/v1/clusters/"+name+"/failover", "{}")
		return err
	})
	eventually(t, time.Minute, "all are well again", ready(name, 3))
	eventually(t, time.Minute, "they take writes after the failover", writes)
}

// TestClusterScalesUpAndDown grows a cluster, and shrinks it to one member that is not the
// master: that one hands over what it has.
func TestClusterScalesUpAndDown(t *testing.T) {
	t.Parallel()
	const name = "cluster-scale"
	newCluster(t, name, 2)
	if out, err := application("node1", "-h", memberHost(name, master(t, name)), "set", "frame", "kept"); err != nil {
		t.Fatal(out, err)
	}
	scaled := func(members int) {
		t.Helper()
		elapsed := eventually(t, 90*time.Second, fmt.Sprintf("%d members", members), func() error {
			if err := ready(name, members)(); err != nil {
				return err
			}
			if got := len(podsOf(t, name)); got != members {
				return fmt.Errorf("%d pods", got)
			}
			return nil
		})
		t.Logf("%d members in %v", members, elapsed.Round(100*time.Millisecond))
		awaitFrame(t, name)
	}
	call(t, "/replication/createReplication", fmt.Sprintf(`{"clusterId": %q, "replicas": 4}`, name))
	scaled(4)
	must(t, "-n", namespace, "delete", "pod", name+"-redis-node-0", "--wait=false")
	eventually(t, time.Minute, "another one is master", func() error {
		if now := master(t, name); now == name+"-redis-node-0" {
			return errors.New("still " + now)
		}
		return ready(name, 4)()
	})
	mustAPI(t, "PATCH", "/v1/clusters/"+name+"?wait=0s", `{"replicas": 1, "quorum": 1}`)
	scaled(1)
}

func TestClusterSurvivesLossOfAllPods(t *testing.T) {
	t.Parallel()
	const name = "cluster-all"
	newCluster(t, name, 3)
	before := podUIDs(t, name)
	start := time.Now()
	must(t, "-n", namespace, "delete", "pods", "-l", "release="+name, "--wait=false")
	awaitRecreated(t, name, before)
	t.Logf("all pods deleted → ready in %v", time.Since(start).Round(100*time.Millisecond))
}

// awaitRecreated waits until a cluster of three has only new pods and accepts writes. Its
// status alone may still describe the old pods.
func awaitRecreated(t *testing.T, name string, before map[string]bool) {
	t.Helper()
	eventually(t, 2*time.Minute, name+" begins anew", func() error {
		for id := range podUIDs(t, name) {
			if before[id] {
				return errors.New("a pod of before is there")
			}
		}
		if err := ready(name, 3)(); err != nil {
			return err
		}
		_, err := application("node1", "-h", memberHost(name, master(t, name)), "set", "frame", "new")
		return err
	})
}

func TestRemoveLeavesNothingOnTheNodes(t *testing.T) {
	t.Run("cluster", func(t *testing.T) { newCluster(t, "cluster-gone", 3) })
	eventually(t, time.Minute, "no socket is left", func() error {
		found, err := filepath.Glob(os.Getenv("KUBELAB_RUN") + "/nodes/*/fs/var/lib/framedb/sockets/*")
		if err != nil {
			return err
		}
		for _, f := range found {
			if strings.Contains(f, "cluster-gone") || strings.HasSuffix(f, "/"+tag+".sock") {
				return fmt.Errorf("%v", found)
			}
		}
		return nil
	})
}

func TestUnschedulablePodIsReplaced(t *testing.T) {
	t.Parallel()
	f := fleet{"cluster-large"}
	t.Cleanup(func() {
		f.remove(t)
		eventually(t, time.Minute, "nothing is left", f.checkNothingLeft)
	})
	mustAPI(t, "POST", "/v1/clusters?wait=0s", fmt.Sprintf(`{"name": %q, "node_tag": %q, "replicas": 1, "quorum": 1, "max_memory": %d}`, f[0], tag, 1<<45))
	awaitReason(t, f[0], "its pod has no node")
	mustAPI(t, "PATCH", "/v1/clusters/"+f[0]+"?wait=0s", `{"max_memory": 67108864}`)
	f.ready(t, 1, 2*time.Minute)
}
