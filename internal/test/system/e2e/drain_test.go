//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

// The test follows "Cameras" and "Drain a node" of docs/kubernetes.md.
func TestDrainMovesCamerasOffANode(t *testing.T) {
	s := startSite(t)
	s.awaitCameras(map[wire.NodeName]int{"node1": 2, "node2": 2, "node3": 2})

	s.run("node drain node2")
	t.Cleanup(func() {
		must(t, "uncordon", "node2")
		s.run("node drain node2 --undo")
	})
	must(t, "drain", "node2", "--delete-emptydir-data", "--pod-selector", "release=cameras-node2", "--timeout=120s")
	s.awaitCameras(map[wire.NodeName]int{"node1": 3, "node3": 3})

	eventually(t, time.Minute, "the evicted pod waits for its node", func() error {
		reason, err := kubectl("-n", namespace, "get", "pod", "cameras-node2-redis-node-0", "-o", `jsonpath={.status.conditions[?(@.type=="PodScheduled")].reason}`)
		if err == nil && reason != "Unschedulable" {
			err = fmt.Errorf("got the reason %q, want Unschedulable", reason)
		}
		return err
	})
	eventually(t, time.Minute, "the owner misses the pod", func() error {
		c, err := show(nodeIPs()[0], "cameras-node2")
		if err == nil && c.Status.ReadyMembers > 0 {
			err = fmt.Errorf("got %+v", c.Status)
		}
		return err
	})
	s.awaitOnlyNotices("cameras-node2", "is drained")

	must(t, "uncordon", "node2")
	s.awaitClusters()
	s.run("node drain node2 --undo")
	s.awaitOnlyNotices("cameras-node2", "restarted empty")
	s.run("source balance --node-tag site")
	s.awaitCameras(map[wire.NodeName]int{"node1": 2, "node2": 2, "node3": 2})

	s.checkRawPixels()
}

// checkRawPixels adds a camera on node3, whose tag is a label. Its raw pixels must stay in that
// node's shared memory, and reach a consumer on node1.
func (s *site) checkRawPixels() {
	const rawBytes = 128 * 72 * 3
	s.run("camera add yard " + s.url + " --cluster cameras-node3 --wait 2m")
	defer s.run("camera remove yard")

	ctx, cancel := context.WithTimeout(s.t.Context(), 2*time.Minute)
	defer cancel()
	consumer, err := s.agents[0].Consume(ctx, client.Consume{Sources: []string{"yard"}})
	if err != nil {
		s.t.Fatal(err)
	}
	defer consumer.Close()

	// A busy agent may send a frame through Redis.
	eventually(s.t, time.Minute, "a held frame is in shared memory", func() error {
		taken, err := consumer.Take(ctx, 1)
		if err != nil {
			return err
		}
		defer taken[0].Ack(ctx)

		if got := len(taken[0].Data); got != rawBytes {
			return fmt.Errorf("got a frame of %d bytes, want %d of raw pixels", got, rawBytes)
		}
		metrics, err := request(nodeIPs()[2], "GET", "/metrics", "", "")
		if err == nil && !hasLocalFrames.Match(metrics) {
			err = errors.New("got no local frames on node3, want some")
		}
		return err
	})
}

var hasLocalFrames = regexp.MustCompile(`(?m)^framedb_shared_memory_local_bytes [1-9]`)

// site is a tag with a cluster on each node, six placed cameras, and a consumer of them.
type site struct {
	t       *testing.T
	agents  []*client.Client
	cameras []wire.SourceID
	url     string // of each camera

	mu     sync.Mutex
	newest map[wire.SourceID]time.Time // when the consumer's newest frames were captured
}

func startSite(t *testing.T) *site {
	s := &site{t: t, newest: map[wire.SourceID]time.Time{}}
	for _, ip := range nodeIPs() {
		agent, err := client.New(client.Config{Addrs: []string{ip + ":5000"}, AddrsOnly: true})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { agent.Close() })
		s.agents = append(s.agents, agent)
	}

	s.changeAgents("site", "patch", "daemonset/framedb-agent", "--patch-file", "ffmpeg.yaml")
	t.Cleanup(func() { s.changeAgents(tag, "rollout", "undo", "daemonset/framedb-agent") })

	t.Cleanup(s.removeClusters)
	s.run("cluster create cameras --node-tag site --each-node")
	s.awaitClusters()

	s.url = videotest.NewCameraAt(t, os.Getenv("KUBELAB_HOST_IP"), videotest.Spec{Frames: 50, FPS: 5}, "").URL()
	for i := range 6 {
		camera := fmt.Sprint("gate-", i+1)
		s.run("source map " + camera + " --node-tag site --groups --placed")
		s.run("ingestion set " + camera + " --camera " + s.url)
		t.Cleanup(func() {
			mustAPI(t, "DELETE", "/v1/ingestions/"+camera, "")
			mustAPI(t, "DELETE", "/v1/sources/"+camera+"/mappings/site", "")
		})
		s.cameras = append(s.cameras, wire.SourceID(camera))
	}

	s.startConsumer()
	return s
}

// changeAgents gives all nodes a tag, and changes the DaemonSet with kubectl. The agents
// restart together, which is quicker than a rollout.
func (s *site) changeAgents(to wire.NodeTag, args ...string) {
	must(s.t, "label", "nodes", "--all", "--overwrite", "framedb="+string(to))
	must(s.t, append([]string{"-n", namespace}, args...)...)
	must(s.t, "-n", namespace, "delete", "pods", "-l", "app=framedb-agent", "--ignore-not-found")
	must(s.t, "-n", namespace, "rollout", "status", "daemonset/framedb-agent", "--timeout=180s")

	for _, agent := range s.agents {
		eventually(s.t, time.Minute, "all nodes carry "+string(to), func() error {
			status, err := agent.Status(context.Background())
			if err == nil && wire.UsableNodes(status.Members, to) < len(s.agents) {
				err = fmt.Errorf("got %+v", status.Members)
			}
			return err
		})
	}
}

// run runs a command in the pod of the first agent.
func (s *site) run(line string) {
	s.t.Helper()
	pod, err := findPod(namespace, "app=framedb-agent", "spec.nodeName=node1")
	if err != nil {
		s.t.Fatal(err)
	}

	out := must(s.t, append([]string{"-n", namespace, "exec", pod.Metadata.Name, "--", "framedb"}, strings.Fields(line)...)...)
	s.t.Logf("$ framedb %s\n%s", line, out)
}

// awaitOnlyNotices waits until all findings about a cluster are notices, and one of them has the words.
func (s *site) awaitOnlyNotices(cluster wire.ClusterName, words string) {
	s.t.Helper()
	eventually(s.t, 2*time.Minute, "the status has only notices", func() error {
		list, err := s.agents[0].Findings(s.t.Context())
		if err != nil {
			return err
		}

		list = slices.DeleteFunc(list, func(f wire.Finding) bool { return f.Cluster != cluster })
		hasProblem := slices.ContainsFunc(list, func(f wire.Finding) bool { return !f.Notice })
		hasWords := slices.ContainsFunc(list, func(f wire.Finding) bool { return strings.Contains(f.What+" "+f.Remedy, words) })
		if hasProblem || !hasWords {
			return fmt.Errorf("got %+v, want a notice with %q", list, words)
		}
		return nil
	})
}

// awaitClusters waits until the clusters are ready, and checks that each is on its node.
func (s *site) awaitClusters() {
	for i := range s.agents {
		node := fmt.Sprint("node", i+1)
		name := "cameras-" + node
		eventually(s.t, 2*time.Minute, name+" is ready", ready(name, 1))

		c, err := show(nodeIPs()[0], name)
		if on := nodeOf(s.t, name+"-redis-node-0"); err != nil || on != node || c.Status.Owner != node {
			s.t.Fatalf("%s: got the pod on %s, the owner %s and the error %v, want both on %s", name, on, c.Status.Owner, err, node)
		}
	}
}

func (s *site) removeClusters() {
	for i := range s.agents {
		mustAPI(s.t, "DELETE", fmt.Sprintf("/v1/clusters/cameras-node%d?wait=0s", i+1), "")
	}
	for i := range s.agents {
		name := fmt.Sprint("cameras-node", i+1)
		eventually(s.t, 2*time.Minute, name+" leaves nothing", func() error { return checkRemoved(s.t, name) })
	}
}

// startConsumer reads all cameras until the test ends. Its group must drop nothing.
func (s *site) startConsumer() {
	ctx := s.t.Context()
	consumer, err := s.agents[0].Consume(ctx, client.Consume{Group: "gates", Sources: []string{"gate-*"}, KeepLast: 10_000})
	if err != nil {
		s.t.Fatal(err)
	}

	var running sync.WaitGroup
	s.t.Cleanup(running.Wait)
	running.Go(func() {
		defer consumer.Close()
		for frame, err := range consumer.All() {
			if err != nil {
				if ctx.Err() == nil {
					s.t.Error(err)
				}
				return
			}
			if frame.Dropped > 0 {
				s.t.Errorf("got %+v, want no dropped frame before it", frame.ConsumedFrame)
			}

			s.mu.Lock()
			s.newest[frame.Source] = frame.Time
			s.mu.Unlock()
		}
	})
}

// awaitCameras waits until the nodes decode so many cameras, and then for a new frame of each.
func (s *site) awaitCameras(want map[wire.NodeName]int) {
	s.t.Helper()
	eventually(s.t, 2*time.Minute, "the cameras are spread", func() error {
		got := map[wire.NodeName]int{}
		for _, agent := range s.agents {
			status, err := agent.IngestStatus(s.t.Context(), "")
			if err != nil {
				return err
			}
			for _, in := range status.Inputs {
				if in.Camera != nil && in.Camera.Frames > 0 {
					got[in.Camera.Node]++
				}
			}
		}
		if !maps.Equal(got, want) {
			return fmt.Errorf("got %v, want %v", got, want)
		}
		return nil
	})

	now := time.Now()
	eventually(s.t, 2*time.Minute, "new frames arrive", func() error {
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, camera := range s.cameras {
			if s.newest[camera].Before(now) {
				return fmt.Errorf("the newest frame of %s is from %v", camera, s.newest[camera])
			}
		}
		return nil
	})
}
