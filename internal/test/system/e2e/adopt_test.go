//go:build e2e

package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// helm makes a cluster as the Helm chart of the first system did.
func helm(t *testing.T, name string, replicas int) {
	t.Helper()
	b, err := os.ReadFile("helm.yaml")
	if err != nil {
		t.Fatal(err)
	}
	yaml := file(t, strings.NewReplacer("CLUSTER", name, "REPLICAS", strconv.Itoa(replicas), "QUORUM", strconv.Itoa(replicas/2+1)).Replace(string(b)))
	must(t, "apply", "-f", yaml)
	t.Cleanup(func() {
		post(nodeIPs()[0], "/cluster/removeCluster", fmt.Sprintf(`{"clusterName": %q}`, name))
		kubectl("delete", "-f", yaml, "--ignore-not-found", "--timeout=60s")
		eventually(t, time.Minute, name+" leaves nothing", func() error { return checkRemoved(t, name) })
	})
	must(t, "-n", namespace, "rollout", "status", "statefulset/"+name+"-redis-node", "--timeout=90s")
	for i := range replicas {
		eventually(t, time.Minute, "each of "+name+" has the data", func() error {
			out, err := application("node1", "-h", memberHost(name, fmt.Sprintf("%s-redis-node-%d", name, i)), "get", "frame")
			if err == nil && out != "kept" {
				application("node1", "-h", memberHost(name, name+"-redis-node-0"), "set", "frame", "kept")
				err = errors.New("not yet: " + out)
			}
			return err
		})
	}
}

// awaitFrame waits until the cluster's master returns the test frame.
func awaitFrame(t *testing.T, name string) {
	t.Helper()
	eventually(t, time.Minute, name+" has the frame", func() error {
		out, err := application("node2", "-h", memberHost(name, master(t, name)), "get", "frame")
		if err == nil && out != "kept" {
			err = fmt.Errorf("it is %q", out)
		}
		return err
	})
}

// A cluster that the store does not know is listed but left unchanged until a user adopts
// it. It keeps its data.
func TestCompatClustersAreAdopted(t *testing.T) {
	const one, two = "chart-one", "chart-two"
	helm(t, one, 3)
	helm(t, two, 1)
	before := podUIDs(t, two)

	listed := func(synchronize bool) []string {
		t.Helper()
		var names []string
		if err := json.Unmarshal(call(t, "/cluster/synchronize", fmt.Sprintf(`{"synchronize": %v}`, synchronize)), &names); err != nil {
			t.Fatal(err)
		}
		return names
	}
	if got := listed(false); !slices.Contains(got, one) || !slices.Contains(got, two) {
		t.Errorf("found %v", got)
	}
	if _, err := show(nodeIPs()[0], one); err == nil || !strings.Contains(err.Error(), "404") {
		t.Errorf("what was only listed is in the store: %v", err)
	}
	call(t, "/cluster/synchronizeCluster", fmt.Sprintf(`{"clusterName": %q}`, one))
	discovered(t, one, 3)
	start := time.Now()
	eventually(t, 4*time.Minute, one+" is one of ours", ready(one, 3))
	t.Logf("%s: adopted → ready in %v", one, time.Since(start).Round(100*time.Millisecond))
	discovered(t, one, 3)
	awaitFrame(t, one)

	if now := podUIDs(t, two); !sameSet(now, before) {
		t.Errorf("the pods of %s, which nobody said anything of, were %v and are %v", two, before, now)
	}
	if got := listed(true); !slices.Contains(got, two) {
		t.Errorf("found %v", got)
	}
	replaced(t, two, 1, before)
	discovered(t, two, 1)
	awaitFrame(t, two)
}

func sameSet(a, b map[string]bool) bool {
	return fmt.Sprint(a) == fmt.Sprint(b)
}

// discovered waits until discovery returns all members.
func discovered(t *testing.T, name string, members int) {
	t.Helper()
	eventually(t, time.Minute, name+" answers discovery", func() error {
		var at struct{ MasterHost string }
		var slaves []struct{ SlaveHost string }
		for path, dst := range map[string]any{"/discovery/getMaster": &at, "/discovery/getSlaves": &slaves} {
			result, err := post(nodeIPs()[1], path, fmt.Sprintf(`{"framedb_id": %q}`, name))
			if err != nil {
				return err
			}
			if err := json.Unmarshal(result, dst); err != nil {
				return err
			}
		}
		all := map[string]bool{at.MasterHost: true}
		for _, s := range slaves {
			all[s.SlaveHost] = true
		}
		for i := range members {
			if host := memberHost(name, fmt.Sprintf("%s-redis-node-%d", name, i)); !all[host] {
				return fmt.Errorf("%s is missing: %v", host, all)
			}
		}
		return nil
	})
}

// TestDeletedObjectsAreRecreated: an operator deletes one after the other by hand, and
// neither a pod nor a frame goes.
func TestDeletedObjectsAreRecreated(t *testing.T) {
	t.Parallel()
	const name = "cluster-objects"
	newCluster(t, name, 3)
	if out, err := application("node1", "-h", memberHost(name, master(t, name)), "set", "frame", "kept"); err != nil {
		t.Fatal(out, err)
	}
	pods, all := podUIDs(t, name), remainingObjects(t, name)
	for _, object := range []string{
		"service/" + name + "-redis", "service/" + name + "-redis-headless", "service/" + name + "-redis-metrics", "service/" + name + "-redis-master",
		"configmap/" + name + "-redis", "secret/" + name + "-redis",
		"poddisruptionbudget/" + name + "-redis-node", "statefulset/" + name + "-redis-node",
	} {
		uid := func() string {
			out, err := kubectl("-n", namespace, "get", object, "-o", "jsonpath={.metadata.uid}")
			if err != nil {
				return ""
			}
			return out
		}
		was := uid()
		args := []string{"-n", namespace, "delete", object}
		if strings.HasPrefix(object, "statefulset") {
			args = append(args, "--cascade=orphan")
		}
		must(t, args...)
		elapsed := eventually(t, time.Minute, object+" comes back", func() error {
			if now := uid(); now == "" || now == was {
				return fmt.Errorf("its UID was %s and is %q", was, now)
			}
			return nil
		})
		t.Logf("%s deleted → there again: %v", object, elapsed.Round(100*time.Millisecond))
		eventually(t, time.Minute, "the cluster is ready", ready(name, 3))
		awaitFrame(t, name)
	}
	eventually(t, time.Minute, "all is as it was", func() error {
		if now := podUIDs(t, name); !sameSet(now, pods) {
			return fmt.Errorf("the pods were %v and are %v", pods, now)
		}
		if now := remainingObjects(t, name); now != all {
			return fmt.Errorf("there was\n%s\nthere is\n%s", all, now)
		}
		return nil
	})

	// All of it at once, frames with it, is a cluster that begins anew.
	must(t, "-n", namespace, "delete", "statefulsets,services,configmaps,secrets,poddisruptionbudgets", "-l", "release="+name, "--wait=false")
	awaitRecreated(t, name, pods)
}
