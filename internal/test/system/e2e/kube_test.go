//go:build e2e

package e2e

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/internal/test/testkit"
)

const (
	namespace = "framedb"
	password  = "e2e-password"
	tag       = "node-1"
)

func TestMain(m *testing.M) {
	if os.Getenv("E2E_TEMPLATES") != "" {
		os.Exit(m.Run()) // templates.sh chooses tests that need no lab
	}
	if os.Getenv("KUBELAB") == "" {
		fmt.Fprintln(os.Stderr, "e2e: these tests run in a lab: make e2e")
		os.Exit(1)
	}
	if os.Getenv("E2E_SLOW") != "" || os.Getenv("E2E_CHART") != "" {
		os.Exit(m.Run()) // those tests install the agents themselves
	}
	if err := deployAgents(); err != nil {
		fmt.Fprintln(os.Stderr, "e2e: the agents do not come up:", err)
		fmt.Fprintln(os.Stderr, state())
		os.Exit(1)
	}
	code := m.Run()
	if dir := os.Getenv("E2E_RIGHTS_DIR"); code == 0 && dir != "" {
		if err := checkRights(dir); err != nil {
			fmt.Fprintf(os.Stderr, "e2e: the agents' rights are not those that they use:\n%v\n", err)
			code = 1
		}
	}
	os.Exit(code)
}

// listing has client-go list before it watches, which it does by itself where the
// API server cannot stream a list: before Kubernetes 1.34.
const listing = "KUBE_FEATURE_WatchListClient=false"

// deployAgents follows docs/kubernetes.md with a chosen password: it labels the nodes,
// creates the Secret, applies the base and waits. env holds NAME=value pairs for the
// agents.
func deployAgents(env ...string) error {
	dir, err := os.MkdirTemp("", "e2e")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if err := writeOverlay(dir, "base", env...); err != nil {
		return err
	}
	for _, args := range []string{
		"label nodes --all framedb=" + tag,
		"apply -f " + manifests + "/base/agent/namespace.yaml",
		"-n framedb create secret generic framedb-password --from-literal=password=" + password,
		"apply -k " + dir,
		"apply -f application.yaml",
		"-n framedb rollout status daemonset/framedb-agent --timeout=120s",
		"rollout status daemonset/application --timeout=60s",
	} {
		if _, err := kubectl(strings.Fields(args)...); err != nil {
			return err
		}
	}
	return nil
}

func kubectl(args ...string) (string, error) {
	var out, errs bytes.Buffer
	cmd := exec.Command("kubectl", args...)
	cmd.Stdout, cmd.Stderr = &out, &errs
	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("kubectl %s: %w: %s", strings.Join(args, " "), err, errs.String())
	}
	return strings.TrimSpace(out.String()), nil
}

func must(t *testing.T, args ...string) string {
	t.Helper()
	out, err := kubectl(args...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// state returns diagnostics for a failed test.
func state() string {
	var b strings.Builder
	for _, args := range []string{
		"get pods,statefulsets,services -A -o wide", "-n framedb get events --sort-by=.lastTimestamp",
		"-n framedb logs -l app=framedb-agent --tail=40 --prefix --ignore-errors",
		"-n framedb logs -l app=redis -c sentinel --tail=60 --prefix --ignore-errors",
	} {
		out, err := kubectl(strings.Fields(args)...)
		fmt.Fprintf(&b, "$ kubectl %s\n%s%v\n", args, out, err)
	}
	return b.String()
}

// eventually polls until f returns nil, and fails the test after the deadline.
func eventually(t *testing.T, timeout time.Duration, desc string, f func() error) time.Duration {
	t.Helper()
	elapsed, err := poll(timeout, f)
	if err != nil {
		t.Errorf("%s: %v\n%s", desc, err, state())
		t.Fatalf("%s: %v", desc, err) // again, for those who see only the end of a long output
	}
	return elapsed
}

// poll is like eventually, but returns the error and needs no API server.
func poll(timeout time.Duration, f func() error) (time.Duration, error) {
	start := time.Now()
	err := testkit.TryEvery(200*time.Millisecond, timeout, f) // some checks start kubectl
	return time.Since(start), err
}

func nodeIPs() []string { return strings.Fields(os.Getenv("KUBELAB_NODE_IPS")) }

// node runs lab/node.sh.
func node(t *testing.T, args ...string) {
	t.Helper()
	out, err := exec.Command(os.Getenv("KUBELAB")+"/node.sh", args...).CombinedOutput()
	if err != nil {
		t.Fatalf("node.sh %v: %v: %s", args, err, out)
	}
}

// request sends a request to a node's agent, which may wait 2 minutes for a cluster. key
// is an optional idempotency key.
func request(ip, method, path, body, key string) ([]byte, error) {
	req, err := http.NewRequest(method, "http://"+ip+":5000"+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/json")
	if key != "" {
		req.Header.Set("Idempotency-Key", key)
	}
	client := http.Client{Timeout: 150 * time.Second}
	resp, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode >= 300 {
		err = fmt.Errorf("%s %s: %s: %s", method, path, resp.Status, b)
	}
	return b, err
}

// api sends a request to an agent once.
func api(method, path, body string) ([]byte, error) {
	return request(nodeIPs()[0], method, path, body, "")
}

// mustAPI retries a request until it succeeds, because elections cause refusals and lost
// replies.
func mustAPI(t *testing.T, method, path, body string) (answer []byte) {
	t.Helper()
	key := rand.Text()
	eventually(t, time.Minute, method+" "+path, func() (err error) {
		answer, err = request(nodeIPs()[0], method, path, body, key)
		return err
	})
	return answer
}

// post calls a route of the first FrameDB's API and returns the result.
func post(ip, path, body string) (json.RawMessage, error) {
	b, err := request(ip, "POST", path, body, "")
	if err != nil {
		return nil, err
	}
	return resultOf(b)
}

// call is mustAPI for the first FrameDB's API.
func call(t *testing.T, path, body string) json.RawMessage {
	t.Helper()
	result, err := resultOf(mustAPI(t, "POST", path, body))
	if err != nil {
		t.Fatal(err)
	}
	return result
}

func resultOf(answer []byte) (json.RawMessage, error) {
	var envelope struct {
		Success bool
		Result  json.RawMessage
	}
	err := json.Unmarshal(answer, &envelope)
	if err == nil && !envelope.Success {
		err = errors.New("it is no success")
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", answer, err)
	}
	return envelope.Result, nil
}

// cluster is one as the v1 API shows it.
type cluster struct {
	Status struct {
		Phase, Reason, Master, Owner string
		ReadyMembers                 int `json:"ready_members"`
	}
}

func show(ip, name string) (cluster, error) {
	var c cluster
	client := http.Client{Timeout: 5 * time.Second}
	resp, err := client.Get("http://" + ip + ":5000/v1/clusters/" + name)
	if err != nil {
		return c, err
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		return c, err
	}
	if resp.StatusCode != http.StatusOK {
		return c, fmt.Errorf("%s: %s", resp.Status, b)
	}
	return c, json.Unmarshal(b, &c)
}

func ready(name string, members int) func() error {
	return func() error {
		c, err := show(nodeIPs()[0], name)
		if err != nil {
			return err
		}
		if c.Status.Phase != "ready" || c.Status.ReadyMembers != members {
			return fmt.Errorf("%s with %d members: %s", c.Status.Phase, c.Status.ReadyMembers, c.Status.Reason)
		}
		return nil
	}
}

// application runs redis-cli in the application pod of a node.
func application(node string, args ...string) (string, error) {
	pod, err := findPod("default", "app=application", "spec.nodeName="+node)
	if err != nil {
		return "", err
	}
	out, err := kubectl(append([]string{"exec", pod.Metadata.Name, "--", "timeout", "5", "redis-cli", "--no-auth-warning", "-a", password}, args...)...)
	if err == nil && refusal.MatchString(out) {
		err = errors.New(out)
	}
	return out, err
}

// refusal is what redis-cli prints of an error, with which it exits 0: NOREPLICAS
// Not enough good replicas to write.
var refusal = regexp.MustCompile(`^([A-Z]+ |Could not |Error: )`)

// remainingObjects lists all objects of a cluster.
func remainingObjects(t *testing.T, name string) string {
	t.Helper()
	return must(t, "-n", namespace, "get", "all,secrets,configmaps,poddisruptionbudgets,persistentvolumeclaims", "-l", "release="+name, "-o", "name")
}
