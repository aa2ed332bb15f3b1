//go:build e2e

package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

const (
	exampleNamespace = "framedb-example"
	exampleCluster   = "cluster-example"
	exampleSource    = "example-cam"
)

// TestExampleConsumesThroughRolloutAndFailover runs the manual's consumer in a namespace under
// Pod Security "restricted". It must get every acknowledged frame, without a restart.
func TestExampleConsumesThroughRolloutAndFailover(t *testing.T) {
	newCluster(t, exampleCluster, 3)
	framedb(t, "source", "map", exampleSource, "--groups", "--node-tag", tag, "--cluster", exampleCluster)
	t.Cleanup(func() { api("DELETE", "/v1/sources/"+exampleSource+"/mappings/"+tag, "") })
	framedb(t, "group", "create", "example", "example-*", "--keep-last", "10000")
	t.Cleanup(func() { api("DELETE", "/v1/groups/example", "") })
	pod := startExample(t)

	stop := writeFrames(t)
	received := func() string { return must(t, "-n", exampleNamespace, "logs", pod) }
	for _, step := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"the start", func(*testing.T) {}},
		{"a rollout of the agents", restartAgents},
		{"a handover", deleteMasterPod},
		{"a failover", func(t *testing.T) { kill(t, process(t, master(t, exampleCluster), "redis-server"), syscall.SIGKILL) }},
	} {
		step.run(t)
		before := strings.Count(received(), "\n")
		eventually(t, 2*time.Minute, "frames arrive after "+step.name, func() error {
			if n := strings.Count(received(), "\n") - before; n < 20 {
				return fmt.Errorf("only %d arrived", n)
			}
			return ready(exampleCluster, 3)()
		})
	}
	eventually(t, time.Minute, "the consumer uses shared memory", func() error { return mapsSharedMemory(t, pod) })
	written := stop()
	eventually(t, time.Minute, "each acknowledged frame has arrived", func() error {
		log := received()
		for _, key := range written {
			if !strings.Contains(log, key+"__") {
				return fmt.Errorf("%s of %d frames is missing", key, len(written))
			}
		}
		return nil
	})
	t.Logf("all %d acknowledged frames arrived", len(written))
	if n := must(t, "-n", exampleNamespace, "get", "pod", pod, "-o", "jsonpath={.status.containerStatuses[0].restartCount}"); n != "0" {
		t.Errorf("the consumer restarted %s times", n)
	}
}

// startExample follows docs/kubernetes.md, and returns the consumer's pod.
func startExample(t *testing.T) string {
	t.Helper()
	overlay := ownOverlay(t, "overlays/example-app")
	must(t, "create", "namespace", exampleNamespace)
	must(t, "label", "namespace", exampleNamespace, "pod-security.kubernetes.io/enforce=restricted")
	giveToken(t, exampleNamespace)
	t.Cleanup(func() {
		must(t, "delete", "-k", overlay, "--timeout=120s")
		must(t, "delete", "namespace", exampleNamespace, "--timeout=120s")
	})
	must(t, "apply", "-k", overlay)
	must(t, "-n", exampleNamespace, "rollout", "status", "deployment/framedb-example", "--timeout=120s")
	return must(t, "-n", exampleNamespace, "get", "pods", "-o", "jsonpath={.items[0].metadata.name}")
}

// writeFrames ingests frames until stop is called, which returns the keys of those that a
// replica has acknowledged.
func writeFrames(t *testing.T) (stop func() []string) {
	t.Helper()
	db := connectToAgents(t)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan []string, 1)
	go func() {
		defer db.Close()
		var keys []string
		for n := uint64(1); retry.Sleep(ctx, 50*time.Millisecond); n++ {
			frame := ingest.Frame{Key: wire.NewFrameKey(exampleSource, 0, 0, n), Sizes: []ingest.Size{{Name: "512x512", Data: make([]byte, 512*512)}}}
			results, err := db.Ingest(ctx, exampleSource, []ingest.Frame{frame}, client.IngestOptions{Level: ingest.Level{Promise: ingest.Replicated, Replicas: 1}})
			if err == nil && results[0].Error == nil {
				keys = append(keys, results[0].Frame)
			}
		}
		done <- keys
	}()
	t.Cleanup(cancel)
	return func() []string {
		cancel()
		return <-done
	}
}

func restartAgents(t *testing.T) {
	t.Helper()
	must(t, "-n", namespace, "rollout", "restart", "daemonset/framedb-agent")
	must(t, "-n", namespace, "rollout", "status", "daemonset/framedb-agent", "--timeout=180s")
}

// deleteMasterPod checks that the master pauses its writes and hands over before it is stopped.
func deleteMasterPod(t *testing.T) {
	t.Helper()
	old := master(t, exampleCluster)
	var log bytes.Buffer
	follow := exec.Command("kubectl", "-n", namespace, "logs", old, "-c", "redis", "--follow")
	follow.Stdout = &log
	if err := follow.Start(); err != nil {
		t.Fatal(err)
	}
	must(t, "-n", namespace, "delete", "pod", old, "--timeout=120s")
	if err := follow.Wait(); err != nil {
		t.Fatal(err)
	}
	running, _, stopped := strings.Cut(log.String(), "Received SIGTERM")
	if !stopped || !strings.Contains(running, "Connection with replica") {
		t.Errorf("%s was stopped before its replicas left it:\n%s", old, &log)
	}
	if now := master(t, exampleCluster); now == old {
		t.Errorf("%s is still the master", old)
	}
}

func mapsSharedMemory(t *testing.T, pod string) error {
	t.Helper()
	mapped, err := os.ReadFile("/proc/" + strconv.Itoa(processIn(t, exampleNamespace, pod, "framedb", "consume")) + "/maps")
	if err == nil && !bytes.Contains(mapped, []byte("memfd:")) {
		err = errors.New("it has mapped none")
	}
	return err
}
