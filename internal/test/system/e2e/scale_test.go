//go:build e2e

package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
)

// measures says that figures are wanted: E2E_MEASURE=1.
func measures() bool { return os.Getenv("E2E_MEASURE") != "" }

// fleet are clusters that are worked on in parallel.
type fleet []string

func newFleet(prefix string, n int) fleet {
	f := make(fleet, n)
	for i := range f {
		f[i] = fmt.Sprintf("%s-%d", prefix, i)
	}
	return f
}

// connectToAgents returns a client that tries all agents for a minute.
func connectToAgents(t *testing.T) *client.Client {
	t.Helper()
	var agents []string
	for _, ip := range nodeIPs() {
		agents = append(agents, ip+":5000")
	}
	db, err := client.New(client.Config{Addrs: agents, RetryFor: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	return db
}

// each makes a call for every cluster, all at once. The load can cost the leader its place;
// the client retries during the election.
func (f fleet) each(t *testing.T, desc string, do func(context.Context, *client.Client, wire.ClusterName) error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute) // t.Context has ended in a cleanup
	defer cancel()
	db := connectToAgents(t)
	defer db.Close()
	problems := make([]error, len(f))
	var work sync.WaitGroup
	for i, name := range f {
		work.Go(func() {
			if err := do(ctx, db, wire.ClusterName(name)); err != nil {
				problems[i] = fmt.Errorf("%s: %w", name, err)
			}
		})
	}
	work.Wait()
	if err := errors.Join(problems...); err != nil {
		t.Fatalf("%s: %v\n%s", desc, err, state())
	}
}

// ready waits for all of them.
func (f fleet) ready(t *testing.T, members int, timeout time.Duration) {
	t.Helper()
	waiting := slices.Clone(f)
	eventually(t, timeout, fmt.Sprintf("%d clusters of %d are ready", len(f), members), func() error {
		var last error
		waiting = slices.DeleteFunc(waiting, func(name string) bool {
			err := ready(name, members)()
			if err != nil {
				last = fmt.Errorf("%s: %w", name, err)
			}
			return err == nil
		})
		if last != nil {
			return fmt.Errorf("%d are not; %w", len(waiting), last)
		}
		return nil
	})
}

func (f fleet) create(t *testing.T, on string, replicas int) {
	t.Helper()
	t.Cleanup(func() { f.remove(t) })
	spec := wire.ClusterSpec{NodeTag: wire.NodeTag(on), Replicas: replicas, Quorum: 1}
	f.each(t, "create", func(ctx context.Context, db *client.Client, name wire.ClusterName) error {
		_, err := db.CreateCluster(ctx, wire.CreateCluster{Name: name, ClusterSpec: spec}, 0)
		return err
	})
}

// remove removes the clusters and ignores those that are already gone.
func (f fleet) remove(t *testing.T) {
	t.Helper()
	f.each(t, "remove", func(ctx context.Context, db *client.Client, name wire.ClusterName) error {
		_, err := db.RemoveCluster(ctx, name, 0)
		if errors.Is(err, wire.ErrNotFound) {
			return nil
		}
		return err
	})
}

// checkNothingLeft is checkNoObjects for polling. It looks for pods first, which go last and are cheap to list.
func (f fleet) checkNothingLeft() error {
	pods, err := listPods(namespace, "release in ("+strings.Join(f, ",")+")", "")
	if err != nil {
		return err
	}
	if len(pods) > 0 {
		return fmt.Errorf("%d pods, such as %s", len(pods), pods[0].Metadata.Name)
	}
	return f.checkNoObjects()
}

// checkNoObjects returns an error that lists the clusters' objects, sockets and store rows.
func (f fleet) checkNoObjects() error {
	found, err := kubectl("-n", namespace, "get", "all,secrets,configmaps,poddisruptionbudgets,persistentvolumeclaims,endpointslices,controllerrevisions", "-o", "name")
	if err != nil {
		return err
	}
	all := strings.Fields(found)
	sockets, err := filepath.Glob(os.Getenv("KUBELAB_RUN") + "/nodes/*/fs/var/lib/framedb/sockets/*")
	if err != nil {
		return err
	}
	for _, s := range sockets {
		to, _ := os.Readlink(s) // of a tag, to a member
		all = append(all, s+" "+to)
	}
	for _, path := range []string{"/v1/clusters", "/v1/instances"} {
		b, err := api("GET", path, "")
		if err != nil {
			return err
		}
		for word := range bytes.FieldsFuncSeq(b, func(r rune) bool { return strings.ContainsRune(`{}[]",: `, r) }) {
			all = append(all, "store: "+string(word))
		}
	}
	all = slices.DeleteFunc(all, func(one string) bool {
		return !slices.ContainsFunc(f, func(name string) bool { return strings.Contains(one, name) })
	})
	if len(all) > 0 {
		return fmt.Errorf("%d: %v", len(all), all)
	}
	return nil
}

// TestFleet: many clusters at once come, grow and go, and leave nothing.
func TestFleet(t *testing.T) {
	n := 10
	if measures() {
		n = 30 // sixty members saturate two cores
	}
	f := newFleet("fleet", n)
	if err := f.checkNothingLeft(); err != nil {
		t.Fatal(err)
	}
	start := time.Now()
	f.create(t, tag, 1)
	f.ready(t, 1, 5*time.Minute)
	t.Logf("%d clusters created → ready: %v", n, time.Since(start).Round(100*time.Millisecond))
	start = time.Now()
	f.each(t, "scale", func(ctx context.Context, db *client.Client, name wire.ClusterName) error {
		_, err := db.UpdateCluster(ctx, name, wire.UpdateCluster{Replicas: new(2)}, 0)
		return err
	})
	f.ready(t, 2, 5*time.Minute)
	t.Logf("%d clusters scaled from 1 to 2 → ready: %v", n, time.Since(start).Round(100*time.Millisecond))
	if err := f.checkNoObjects(); err == nil {
		t.Error("nothing is seen of clusters that run")
	}
	start = time.Now()
	f.remove(t)
	eventually(t, 3*time.Minute, "nothing is left", f.checkNothingLeft)
	t.Logf("%d clusters removed → nothing is left: %v", n, time.Since(start).Round(100*time.Millisecond))
}

// TestFiguresOfAnIdleAgent asserts nothing that depends on the machine. A node of
// it has room for 27 clusters of one, by what they request of its processors.
func TestFiguresOfAnIdleAgent(t *testing.T) {
	if !measures() {
		t.Skip("set E2E_MEASURE=1 to measure")
	}
	const n, on, watched = 50, "idle", 3 * time.Minute
	nodes := []string{"node2", "node3"}
	for _, node := range nodes {
		must(t, "label", "node", node, "framedb="+on, "--overwrite")
		t.Cleanup(func() { must(t, "label", "node", node, "framedb="+tag, "--overwrite") })
	}
	f := newFleet("idle", n)
	f.create(t, on, 1)
	f.ready(t, 1, 3*time.Minute)
	owned := map[string]int{}
	for _, name := range f {
		if c, err := show(nodeIPs()[0], name); err == nil {
			owned[string(c.Status.Owner)]++
		}
	}
	settled := time.Now().Add(time.Minute)
	eventually(t, 2*time.Minute, "a minute is over", after(settled))
	before := map[string]time.Duration{}
	for _, node := range nodes {
		before[node] = cpuOf(t, node)
	}
	eventually(t, 2*watched, "it is over", after(settled.Add(watched)))
	log, err := agentAuditLines()
	if err != nil {
		t.Fatal(err)
	}
	for _, node := range nodes {
		verbs, seen, earlier := map[string]int{}, map[string]bool{}, 0
		for _, a := range log {
			switch {
			case seen[a.AuditID] || !slices.Contains(a.SourceIPs, ipOf(t, node)) || a.At.After(settled.Add(watched)):
			case a.At.Before(settled):
				earlier++
			default:
				verbs[a.Verb+" "+a.kind()]++
			}
			seen[a.AuditID] = true
		}
		total := 0
		for _, count := range verbs {
			total += count
		}
		t.Logf("%s owns %d of %d instances: %.1f API requests a minute in %v: %v; there were %d before",
			node, owned[node], n, float64(total)/watched.Minutes(), watched, verbs, earlier)
		for verb := range verbs {
			if kind, _, _ := strings.Cut(verb, " "); !slices.Contains([]string{"get", "list", "watch"}, kind) {
				t.Errorf("an idle agent writes: %s", verb)
			}
		}
		t.Logf("its memory: %s; it worked %v in %v", memoryOf(t, node), cpuOf(t, node)-before[node], watched)
	}
}

func (a *auditLine) kind() string {
	if a.ObjectRef == nil {
		return "(none)"
	}
	return a.ObjectRef.Resource
}

// after returns a check that succeeds from the given time on.
func after(deadline time.Time) func() error {
	return func() error {
		if remaining := time.Until(deadline); remaining > 0 {
			return fmt.Errorf("%v are left", remaining)
		}
		return nil
	}
}

func memoryOf(t *testing.T, node string) string {
	t.Helper()
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", agentOf(t, node)))
	if err != nil {
		t.Fatal(err)
	}
	var lines []string
	for line := range strings.Lines(string(b)) {
		if strings.HasPrefix(line, "VmRSS") || strings.HasPrefix(line, "VmHWM") || strings.HasPrefix(line, "RssAnon") {
			lines = append(lines, strings.Join(strings.Fields(line), " "))
		}
	}
	return strings.Join(lines, ", ")
}

// cpuOf is how long the agent has worked since it began.
func cpuOf(t *testing.T, node string) time.Duration {
	t.Helper()
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", agentOf(t, node)))
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(b), ") ")
	fields := strings.Fields(rest)
	user, err1 := strconv.Atoi(fields[11])
	system, err2 := strconv.Atoi(fields[12])
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	return time.Duration(user+system) * 10 * time.Millisecond
}

// plainRedis are three Redis and nothing else.
const plainRedis = `apiVersion: apps/v1
kind: StatefulSet
metadata: {name: bare, namespace: default}
spec:
  replicas: 3
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: bare}}
  template:
    metadata: {labels: {app: bare}}
    spec:
      nodeSelector: {framedb: node-1}
      terminationGracePeriodSeconds: 1
      containers:
      - name: redis
        image: localhost/redis:debian
        readinessProbe: {exec: {command: [redis-cli, ping]}, periodSeconds: 1}
`

// TestFiguresOfACluster compares a cluster's startup with that of bare Redis pods.
func TestFiguresOfACluster(t *testing.T) {
	if !measures() {
		t.Skip("set E2E_MEASURE=1 to measure")
	}
	yaml := file(t, plainRedis)
	for i := range 5 {
		start := time.Now()
		must(t, "apply", "-f", yaml)
		eventually(t, time.Minute, "three bare Redis are ready", func() error {
			out, err := kubectl("get", "statefulset", "bare", "-o", "jsonpath={.status.readyReplicas}")
			if err == nil && out != "3" {
				err = errors.New(out)
			}
			return err
		})
		alone := time.Since(start)
		must(t, "delete", "-f", yaml, "--timeout=60s")
		must(t, "wait", "--for=delete", "pods", "-l", "app=bare", "--timeout=60s")
		name := fmt.Sprintf("figures-%d", i)
		start = time.Now()
		f := fleet{name}
		f.create(t, tag, 3)
		f.ready(t, 3, time.Minute)
		elapsed := time.Since(start)
		f.remove(t)
		eventually(t, time.Minute, "nothing is left", f.checkNothingLeft)
		t.Logf("three bare Redis: %v; a cluster of three: %v, %v more", alone.Round(10*time.Millisecond), elapsed.Round(10*time.Millisecond), (elapsed - alone).Round(10*time.Millisecond))
	}
}
