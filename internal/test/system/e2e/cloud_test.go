//go:build e2e && slow

package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/test/testkit/s3test"
)

const (
	// jobInputs keeps the workers of testdata/paced.py busy for longer than the test disturbs them.
	jobInputs = 3000
	// rebootTime is over twice the time after which a dead voter is replaced.
	rebootTime = 70 * time.Second
	// longestElection tells an election from an outage, also on a busy machine. A lost majority never returns here.
	longestElection = 20 * time.Second
)

// cloudValues are the manual's values for a cloud. Their argument is the store's address.
const cloudValues = `
volumes: [{name: s3, secret: {secretName: s3-keys, defaultMode: 0400}}]
volumeMounts: [{name: s3, mountPath: /etc/framedb/s3, readOnly: true}]
config:
  stores:
  - {name: s3, endpoint: %q, insecure: true, bucket: framedb, access_key_file: /etc/framedb/s3/access, secret_key_file: /etc/framedb/s3/secret}
env: {FRAMEDB_FORGET_DELETED_AFTER: 20s}
`

// cloud is the state of TestDeploymentOutlivesItsNodes.
type cloud struct {
	old, permanent, spot []labNode
}

// TestDeploymentOutlivesItsNodes does to the nodes what a cloud does, during a job and a stream of puts.
// After the install, it gives FrameDB no command. The lab is one machine, without TLS or links.
func TestDeploymentOutlivesItsNodes(t *testing.T) {
	c := cloud{old: []labNode{1, 2, 3}, permanent: []labNode{4, 5, 6}, spot: []labNode{7, 8, 9}}
	id := installForACloud(t)
	startPacedJob(t)

	d := &deployment{acknowledged: map[wire.FrameDBID][]int{}}
	stopPuts := d.startPuts(t)
	stopWatching := watchLeader(t, slices.Concat(c.old, c.permanent, c.spot))

	for _, s := range []step{
		{"a managed upgrade", c.replaceNodes},
		{"spot nodes", c.addSpotNodes},
		{"a reboot", c.reboot},
		{"deleted spot nodes", c.deleteSpotNodes},
	} {
		runSteps(t, step{s.name, func(t *testing.T) {
			s.run(t)
			d.awaitProgress(t, c.permanent[0])
		}})
	}
	runSteps(t, step{"the end of the job", c.finishJob})

	stopWatching()
	stopPuts()
	t.Setenv("KUBELAB_NODE_IPS", c.permanent[0].ip()+" "+c.permanent[1].ip()+" "+c.permanent[2].ip())
	d.readAll(t)

	if got := awaitDeployment(t, c.permanent...); got != id {
		t.Errorf("got the deployment %s, want %s", got, id)
	}
	eventually(t, time.Minute, "nothing is degraded", func() error {
		_, err := tryInPod(c.permanent[0].String(), "status --check", nil)
		return err
	})
}

// installForACloud creates the bucket corpus, whose store and database outlive the nodes. It returns the deployment's ID.
func installForACloud(t *testing.T) string {
	t.Helper()
	store := s3test.Start(t)
	store.MakeBucket("framedb")

	listener, err := net.Listen("tcp", os.Getenv("KUBELAB_HOST_IP")+":0") // the nodes cannot reach loopback
	if err != nil {
		t.Fatal(err)
	}
	proxy := &http.Server{Handler: httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: store.Endpoint})}
	go proxy.Serve(listener)
	t.Cleanup(func() { proxy.Close() })

	createAgentsNamespace(t)
	must(t, "-n", namespace, "create", "secret", "generic", "s3-keys", "--from-file="+store.AccessKeyFile, "--from-file="+store.SecretKeyFile)
	installAgents(t, "--values", file(t, fmt.Sprintf(cloudValues, listener.Addr())))
	database := externalDatabase(t)
	id := awaitDeployment(t, 1, 2, 3)

	inPod(t, "node1", "bucket create corpus --store s3 --external "+database+" --password-file - --wait 2m", []byte(password))
	return id
}

func inputSize(i int) int {
	if i%50 == 0 {
		return 130<<10 + i // in the store
	}
	return 1 + i
}

// startPacedJob starts the example Job with a slow program, and a worker on each node.
func startPacedJob(t *testing.T) {
	t.Helper()
	inputs := t.TempDir()
	for i := range jobInputs {
		writeFile(t, filepath.Join(inputs, fmt.Sprint(i)), noise(i, inputSize(i)))
	}
	output(t, os.Getenv("E2E_BINARY"), "object", "put", "corpus/inputs/", inputs, "--addr", labNode(1).ip()+":5000")

	program, err := os.ReadFile("testdata/paced.py")
	if err != nil {
		t.Fatal(err)
	}
	createWorkersNamespace(t)
	startWorkers(t, "example-job", fmt.Sprintf(otherProgram, program)+`- target: {kind: Job}
  patch: |-
    - {op: replace, path: /spec/template/spec/topologySpreadConstraints/0/whenUnsatisfiable, value: DoNotSchedule}
`)
	awaitWorkers(t, 1, 2, 3)
}

// awaitWorkers waits until the job has one worker on each of the nodes.
func awaitWorkers(t *testing.T, nodes ...labNode) {
	t.Helper()
	eventually(t, 5*time.Minute, fmt.Sprintf("the workers run on %v", nodes), func() error {
		pods, err := listPods(workersNamespace, "app=shapes", "status.phase=Running")
		if err != nil {
			return err
		}

		var got []string
		for _, pod := range pods {
			got = append(got, pod.Spec.NodeName)
		}
		if slices.Sort(got); !slices.Equal(got, namesOf(nodes)) {
			return fmt.Errorf("got pods on %v", got)
		}

		job, err := jobOn(nodes[0])
		if err == nil && job.Workers != len(nodes) {
			err = fmt.Errorf("got %d workers", job.Workers)
		}
		return err
	})
}

func jobOn(n labNode) (wire.Job, error) { return getFrom[wire.Job](n, "/v1/jobs/corpus/sizes") }

// startPuts puts objects through the Service until stop is called, or the test ends.
func (d *deployment) startPuts(t *testing.T) (stop func()) {
	t.Helper()
	db, err := client.New(client.Config{Addrs: []string{agentsService}, RetryFor: time.Minute})
	if err != nil {
		t.Fatal(err)
	}

	return inBackground(t, func(ctx context.Context) {
		defer db.Close()
		var slowest time.Duration
		for retry.Sleep(ctx, 200*time.Millisecond) {
			start := time.Now()
			if err := d.put(ctx, db, "corpus"); err != nil && ctx.Err() == nil {
				t.Logf("a put has failed, which promises nothing: %v", err)
			}
			slowest = max(slowest, time.Since(start))
		}
		t.Logf("the slowest put took %v", slowest.Round(100*time.Millisecond))
	})
}

// inBackground runs f until stop is called, or the test ends.
func inBackground(t *testing.T, f func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { f(ctx) })

	stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(stop)
	return stop
}

// watchLeader fails the test if none of the nodes calls itself the leader for longer than an election.
// A leader that loses its majority resigns within a second.
func watchLeader(t *testing.T, nodes []labNode) (stop func()) {
	var seenAt atomic.Pointer[time.Time]
	seenAt.Store(new(time.Now()))

	return inBackground(t, func(ctx context.Context) {
		var asking sync.WaitGroup
		defer asking.Wait()
		for _, n := range nodes {
			asking.Go(func() {
				for retry.Sleep(ctx, 250*time.Millisecond) {
					if raft, err := getFrom[wire.RaftStatus](n, "/v1/raft"); err == nil && raft.Leader == raft.Node {
						seenAt.Store(new(time.Now()))
					}
				}
			})
		}

		var longest time.Duration
		for retry.Sleep(ctx, 100*time.Millisecond) {
			longest = max(longest, time.Since(*seenAt.Load()))
		}

		t.Logf("no leader was seen for at most %v", longest.Round(100*time.Millisecond))
		if longest > longestElection {
			t.Errorf("got no leader for %v, want at most an election", longest)
		}
	})
}

// awaitProgress waits for a further put and a further result.
func (d *deployment) awaitProgress(t *testing.T, asked labNode) {
	t.Helper()
	acknowledged := func() int {
		d.mu.Lock()
		defer d.mu.Unlock()
		return len(d.acknowledged["corpus"])
	}

	puts := acknowledged()
	var first *wire.Job
	eventually(t, 3*time.Minute, "the puts and the job go on", func() error {
		job, err := jobOn(asked)
		if err != nil {
			return err
		}
		if first == nil {
			first = &job
		}

		if job.Done == first.Done || acknowledged() == puts {
			return fmt.Errorf("got %d further puts, and the job %+v", acknowledged()-puts, job)
		}
		return nil
	})
}

// replaceNodes waits only for what a cloud waits for, and then for the votes: a cloud takes a minute or more
// from the cordon to the end of a machine.
func (c cloud) replaceNodes(t *testing.T) {
	addNodes(t, "", c.permanent...)

	must(t, append([]string{"cordon"}, namesOf(c.old)...)...)
	var draining errgroup.Group
	for _, n := range c.old {
		draining.Go(func() error {
			_, err := kubectl("drain", n.String(), "--ignore-daemonsets", "--delete-emptydir-data", "--timeout=3m")
			return err
		})
	}

	took := awaitMembers(t, "voters", isVoter, c.permanent...)
	t.Logf("the votes have moved %v after the cordon", took.Round(100*time.Millisecond))
	if err := draining.Wait(); err != nil {
		t.Fatal(err)
	}

	onNodes(t, "remove", c.old)
	awaitWorkers(t, c.permanent...)
}

func (c cloud) addSpotNodes(t *testing.T) {
	addNodes(t, "karpenter.sh/capacity-type=spot", c.spot...)
	must(t, "-n", workersNamespace, "patch", "job/shapes", "-p", `{"spec": {"parallelism": 6}}`)

	all := slices.Concat(c.permanent, c.spot)
	awaitMembers(t, "ephemeral agents", func(m wire.Member) bool { return m.Ephemeral }, c.spot...)
	awaitWorkers(t, all...)
	awaitMembers(t, "agents that are not forgotten", isMember, all...)
}

// reboot keeps the leader's node off for long enough that a spot node could get its vote.
func (c cloud) reboot(t *testing.T) {
	var leader int
	eventually(t, time.Minute, "a permanent node leads", func() error {
		s, err := statusOf(c.permanent[0])
		if leader = slices.Index(namesOf(c.permanent), string(s.Leader)); err == nil && leader < 0 {
			err = fmt.Errorf("got the leader %q", s.Leader)
		}
		return err
	})
	rebooted, asked := c.permanent[leader], c.permanent[(leader+1)%len(c.permanent)]

	node(t, "kill", rebooted.number())
	for start := time.Now(); time.Since(start) < rebootTime && retry.Sleep(t.Context(), time.Second); {
		if got, err := membersWhere(asked, isVoter); err == nil && !slices.Equal(got, namesOf(c.permanent)) {
			t.Fatalf("got the voters %v, want %v", got, c.permanent)
		}
	}

	node(t, "start", rebooted.number())
	awaitDeployment(t, rebooted)
	awaitMembers(t, "voters", isVoter, c.permanent...)
}

func (c cloud) deleteSpotNodes(t *testing.T) {
	onNodes(t, "remove", c.spot)

	took := awaitMembers(t, "agents that are not forgotten", isMember, c.permanent...)
	t.Logf("the spot nodes are forgotten after %v", took.Round(time.Second))
	awaitMembers(t, "voters", isVoter, c.permanent...)
}

// finishJob lets the remaining workers hurry. Without its podFailurePolicy, the Job would have failed with its seventh pod.
func (c cloud) finishJob(t *testing.T) {
	eventually(t, 3*time.Minute, "the Job has lost seven pods", func() error { return checkLostWorkers(7) })

	hurry := filepath.Join(os.Getenv("E2E_PACKAGES"), "hurry")
	writeFile(t, hurry, nil)
	defer os.Remove(hurry)

	if _, err := kubectl("-n", workersNamespace, "wait", "job/shapes", "--for=condition=Complete", "--timeout=5m"); err != nil {
		t.Fatalf("%v\n%s\n%s", err, must(t, "-n", workersNamespace, "describe", "job/shapes"), state())
	}

	results := inPod(t, c.permanent[0].String(), "job results corpus sizes", nil)
	if got := strings.Count(results, "\n"); got != jobInputs {
		t.Errorf("got %d results, want %d", got, jobInputs)
	}
	for line := range strings.Lines(results) {
		var i int
		var result struct {
			Key   string
			Value struct{ Bytes int }
		}

		err := json.Unmarshal([]byte(line), &result)
		_, keyErr := fmt.Sscanf(result.Key, "inputs/%d", &i)
		if err = errors.Join(err, keyErr); err != nil || result.Value.Bytes != inputSize(i) {
			t.Fatalf("got the result %s, %v; want %d bytes", line, err, inputSize(i))
		}
	}
}

// checkLostWorkers returns an error unless that many of the Job's pods run no more.
func checkLostWorkers(want int) error {
	created, err := kubectl("-n", workersNamespace, "get", "events", "--field-selector", "reason=Scheduled", "-o", "name")
	if err != nil {
		return err
	}

	running, err := listPods(workersNamespace, "app=shapes", "status.phase=Running")
	if lost := len(strings.Fields(created)) - len(running); err == nil && lost < want {
		err = fmt.Errorf("it has lost %d", lost)
	}
	return err
}
