//go:build e2e

package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// entry is what a camera says of itself; see internal/test/testkit/camera.
type entry struct {
	Written, Read, Lost, Changed int
	LongestStop                  time.Duration
	Master                       struct{ Host string }
	Socket, Failed               string
}

func (e entry) String() string {
	return fmt.Sprintf("%d written, %d read, longest stop %v, reads %s by %q", e.Written, e.Read,
		e.LongestStop.Round(10*time.Millisecond), podOf(e.Master.Host), e.Socket)
}

// podOf is the pod that a member's host name is of.
func podOf(host string) string {
	pod, _, _ := strings.Cut(host, ".")
	return pod
}

// cameras are the application's pods: one on each node, with a source of its
// own on the cluster. They are asked at the addresses of their pods, so that no
// API server is needed.
type cameras map[string]string // node → address

// startCameras starts one on each node, and ends them with the test.
func startCameras(t *testing.T, cluster string) cameras {
	t.Helper()
	for i := range nodeIPs() {
		mapping := fmt.Sprintf(`{"node_tag": %q, "cluster": %q, "metadata": {"sizes": ["64x64"], "ref_count": 1}}`, tag, cluster)
		mustAPI(t, "POST", fmt.Sprintf("/v1/sources/camera-node%d/mappings", i+1), mapping)
	}
	must(t, "apply", "-f", "camera.yaml")
	t.Cleanup(func() {
		if t.Failed() {
			out, err := kubectl("-n", namespace, "logs", "-l", "app=camera", "--tail=40", "--prefix", "--ignore-errors")
			t.Logf("the cameras say: %v\n%s", err, out)
		}
		kubectl("delete", "-f", "camera.yaml", "--timeout=60s")
		for i := range nodeIPs() {
			api("DELETE", fmt.Sprintf("/v1/sources/camera-node%d/mappings/%s", i+1, tag), "")
		}
	})
	must(t, "-n", namespace, "rollout", "status", "daemonset/camera", "--timeout=60s")
	c := cameras{}
	c.find(t)
	return c
}

// find looks for the pods, whose addresses change with their nodes.
func (c cameras) find(t *testing.T) {
	t.Helper()
	clear(c)
	pods, err := listPods(namespace, "app=camera", "")
	if err != nil {
		t.Fatal(err)
	}
	for _, pod := range pods {
		if pod.Status.PodIP != "" {
			c[pod.Spec.NodeName] = pod.Status.PodIP
		}
	}
}

func (c cameras) sample(node string) (entry, error) { return c.query(node, "/") }

// reset resets a camera's counters.
func (c cameras) reset(node string) error {
	_, err := c.query(node, "/?anew=true")
	return err
}

func (c cameras) query(node, path string) (e entry, err error) {
	client := http.Client{Timeout: 2 * time.Second}
	resp, err := client.Get("http://" + c[node] + ":8080" + path)
	if err != nil {
		return e, err
	}
	defer resp.Body.Close()
	return e, json.NewDecoder(resp.Body).Decode(&e)
}

// keepWriting returns a check that a camera has written and read more frames since this call, the
// last one from the master.
func (c cameras) keepWriting(t *testing.T, node, master string) func() error {
	t.Helper()
	before, err := c.sample(node)
	if err != nil {
		before = entry{}
	}
	return func() error {
		now, err := c.sample(node)
		switch {
		case err != nil:
			return err
		case now.Written < before.Written+5 || now.Read < before.Read+5:
			return fmt.Errorf("the camera of %s does not go on: %v; it failed to %s", node, now, now.Failed)
		case master != "" && podOf(now.Master.Host) != master:
			return fmt.Errorf("the camera of %s reads from %s, want %s", node, now.Master.Host, master)
		}
		return nil
	}
}

// process is the one process of a pod whose command begins with these words.
func process(t *testing.T, pod string, command ...string) int {
	t.Helper()
	return processIn(t, namespace, pod, command...)
}

func processIn(t *testing.T, namespace, pod string, command ...string) int {
	t.Helper()
	uid := must(t, "-n", namespace, "get", "pod", pod, "-o", "jsonpath={.metadata.uid}")
	var found []int
	eventually(t, time.Minute, fmt.Sprintf("%s has one process %v", pod, command), func() error {
		dirs, err := filepath.Glob("/proc/[0-9]*")
		if err != nil {
			return err
		}
		found = nil
		for _, dir := range dirs {
			if isProcess(dir, uid, command) {
				pid, err := strconv.Atoi(filepath.Base(dir))
				if err != nil {
					return err
				}
				found = append(found, pid)
			}
		}
		if len(found) != 1 {
			return fmt.Errorf("there are %v", found)
		}
		return nil
	})
	return found[0]
}

// isProcess identifies a process by its cgroup, because Redis overwrites its environment with a
// title.
func isProcess(dir, uid string, command []string) bool {
	args, err1 := os.ReadFile(filepath.Join(dir, "cmdline"))
	groups, err2 := os.ReadFile(filepath.Join(dir, "cgroup"))
	if errors.Join(err1, err2) != nil { // it ended
		return false
	}
	words := strings.FieldsFunc(string(args), func(r rune) bool { return r == 0 || r == ' ' })
	if len(words) < len(command) || filepath.Base(words[0]) != command[0] || !slices.Equal(words[1:len(command)], command[1:]) {
		return false
	}
	return strings.Contains(string(groups), uid)
}

// agentOf is the process of a node's agent.
func agentOf(t *testing.T, node string) int {
	t.Helper()
	pod := must(t, "-n", namespace, "get", "pods", "-l", "app=framedb-agent", "--field-selector", "spec.nodeName="+node, "-o", "jsonpath={.items[0].metadata.name}")
	return process(t, pod, "framedb", "agent")
}
