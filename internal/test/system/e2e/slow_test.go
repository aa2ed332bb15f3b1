//go:build e2e && slow

package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	processes "github.com/framedb/framedb/deploy/process"
	"github.com/framedb/framedb/internal/lib/retry"
)

// TestBucketsOutliveTheirAgents follows one deployment from the latest release on. Each node has a small
// disk, and a kubelet with the default thresholds. After each step, all acknowledged puts are read.
func TestBucketsOutliveTheirAgents(t *testing.T) {
	d := &deployment{values: originValues(t), acknowledged: map[wire.FrameDBID][]int{}}

	for _, step := range []step{
		{"an upgrade", d.upgrade},
		{"jobs", func(t *testing.T) { useBuckets(t); follow(t); logMemory(t) }},
		{"deleted pods", d.deletePods},
		{"a new install", d.installAgain},
		{"a removal", d.adopt},
		{"a full disk", d.fillDisk},
	} {
		if !t.Run(step.name, func(t *testing.T) { step.run(t); d.readAll(t) }) {
			return
		}
	}

	t.Run("a removal of the buckets", deleteBuckets)
	t.Run("the lab can evict", provokeDiskPressure)
}

// deployment is the state of TestBucketsOutliveTheirAgents.
type deployment struct {
	values string // the path of a values file

	mu           sync.Mutex
	puts         int                      // guarded by mu
	acknowledged map[wire.FrameDBID][]int // guarded by mu; the numbers of the objects
}

var members = []wire.FrameDBID{"site-node1", "site-node2", "site-node3"}

// contentOf returns the nth object. Every other one is small enough for the database.
func contentOf(n int) []byte { return noise(n, 1000+n%2*(130<<10)) }

func keyOf(n int) objects.Key { return objects.Key(fmt.Sprintf("puts/%d", n)) }

// putDuring puts objects into each bucket while disturb runs.
func (d *deployment) putDuring(t *testing.T, buckets []wire.FrameDBID, disturb func()) {
	t.Helper()
	db := connectToAgents(t)
	defer db.Close()

	ctx, cancel := context.WithCancel(t.Context())
	var writers sync.WaitGroup
	defer writers.Wait()
	defer cancel()

	for _, bucket := range buckets {
		writers.Go(func() {
			for retry.Sleep(ctx, 200*time.Millisecond) {
				d.put(ctx, db, bucket) // a put that fails promises nothing
			}
		})
	}
	disturb()

	for _, bucket := range buckets {
		eventually(t, 2*time.Minute, string(bucket)+" takes puts again", func() error { return d.put(ctx, db, bucket) })
	}
}

func (d *deployment) put(ctx context.Context, db *client.Client, bucket wire.FrameDBID) error {
	d.mu.Lock()
	d.puts++
	n := d.puts
	d.mu.Unlock()

	store, err := db.Objects(ctx, bucket)
	if err != nil {
		return err
	}
	if _, err := store.Put(ctx, keyOf(n), bytes.NewReader(contentOf(n)), objects.PutOptions{}); err != nil {
		return err
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	d.acknowledged[bucket] = append(d.acknowledged[bucket], n)
	return nil
}

func (d *deployment) readAll(t *testing.T) {
	t.Helper()
	db := connectToAgents(t)
	defer db.Close()

	total := 0
	for bucket, numbers := range d.acknowledged {
		total += len(numbers)
		eventually(t, 2*time.Minute, string(bucket)+" has all acknowledged objects", func() error {
			store, err := db.Objects(t.Context(), bucket)
			for i := 0; i < len(numbers) && err == nil; i++ {
				err = compare(t.Context(), store, numbers[i])
			}
			return err
		})
	}
	t.Logf("read all %d acknowledged objects of %d puts", total, d.puts)
}

func compare(ctx context.Context, store *objects.Store, n int) error {
	r, err := store.Get(ctx, keyOf(n), objects.GetOptions{})
	if err != nil {
		return err
	}
	defer r.Close()

	got, err := io.ReadAll(r)
	if err == nil && !bytes.Equal(got, contentOf(n)) {
		err = fmt.Errorf("%s has other bytes", keyOf(n))
	}
	return err
}

// externalDatabase starts a MariaDB beside the API server, and returns its address.
func externalDatabase(t *testing.T) string {
	t.Helper()
	host := os.Getenv("KUBELAB_HOST_IP")
	driver, err := processes.New(processes.Config{ // it ends with the lab
		Dir: filepath.Join(os.Getenv("KUBELAB_RUN"), "external"), Host: host, Password: password, StorageOnly: true,
	})
	if err != nil {
		t.Fatal(err)
	}

	spec := wire.StorageSpec{NodeTag: tag}
	spec.ApplyDefaults()
	eventually(t, time.Minute, "the external database runs", func() error {
		return driver.ApplyStorage(t.Context(), "names", spec, deploy.StoragePassword{})
	})
	return fmt.Sprintf("%s:%d", host, processes.DefaultBaseStoragePort)
}

// upgrade begins with two buckets of the release, whose image has no MariaDB here. The one on TiDB waits for
// an operator, because the lab has only its CRDs.
func (d *deployment) upgrade(t *testing.T) {
	must(t, "apply", "--server-side", "-f", crds)
	must(t, "label", "node", "node3", "framedb="+tag)
	createAgentsNamespace(t)
	// This limit stays with users who have upgraded from data format 6 with --reuse-values.
	rollOut(t, "install", os.Getenv("E2E_RELEASE")+"/deploy/helm/framedb", "--set", "image=localhost/framedb:release,resources.limits.memory=1Gi")

	inPod(t, "node3", "bucket create old --external "+externalDatabase(t)+" --password-file -", []byte(password))
	mustAPI(t, "POST", "/v1/buckets?wait=0s", `{"name": "on-tidb", "node": "node3", "engine": "tidb"}`)
	waitForPhase(t, "on-tidb", "creating", "TiDB Operator has not looked at its PDGroup yet")

	stored := noise(0, 130<<10)
	inPod(t, "node3", "object put old/released -", stored)
	upgradeRelease(t, "--reuse-values", "--set", openAgents)
	if got := mustAPI(t, "GET", "/v1/framedbs/old/objects/released", ""); !bytes.Equal(got, stored) {
		t.Errorf("got %d other bytes, want the %d that the release has stored", len(got), len(stored))
	}

	eventually(t, time.Minute, "the reused memory limit has no room for a database", func() error {
		if _, err := tryInPod("node1", "bucket create corpus", nil); err == nil || !strings.Contains(err.Error(), "resources.limits.memory") {
			return fmt.Errorf("got %v", err)
		}
		return nil
	})

	d.putDuring(t, []wire.FrameDBID{"old"}, func() { rollOut(t, "upgrade", chart, "--set", openAgents, "--values", d.values) })
	waitForPhase(t, "on-tidb", "creating", "TiDB Operator has not looked at its PDGroup yet")
	if exported := inPod(t, "node1", "export", nil); !strings.Contains(exported, "engine: tidb") {
		t.Errorf("got\n%s\nwant the engine of on-tidb", exported)
	}
	inPod(t, "node1", "bucket remove on-tidb --yes", nil)
}

// follow checks that the example's workers process an object that arrives after their start.
func follow(t *testing.T) {
	t.Helper()
	startWorkers(t, "example-follow", "")
	must(t, "-n", workersNamespace, "rollout", "status", "daemonset/follow-shapes", "--timeout=120s")

	inPod(t, "node1", "object put corpus/photos/late.png -", picture(t, 30))
	eventually(t, 2*time.Minute, "the late picture has a result", func() error {
		out, err := tryInPod("node1", "job results corpus shapes", nil)
		if err == nil && !strings.Contains(out, "late.png") {
			err = errors.New(out)
		}
		return err
	})
}

// logMemory logs the resident memory of the idle member on node2.
func logMemory(t *testing.T) {
	t.Helper()
	pod, err := findPod(namespace, "app=framedb-agent", "spec.nodeName=node2")
	if err != nil {
		t.Fatal(err)
	}

	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", processIn(t, namespace, pod.Metadata.Name, "mariadbd")))
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("the database of an idle member: %q", regexp.MustCompile(`(VmRSS|RssAnon):.*`).FindAll(status, -1))
}

// deletePods ends each agent's pod, then all at once, and then cuts a node's power.
func (d *deployment) deletePods(t *testing.T) {
	d.putDuring(t, members, func() {
		for _, node := range nodeNames {
			must(t, "-n", namespace, "delete", "pods", "-l", "app=framedb-agent", "--field-selector", "spec.nodeName="+node)
			awaitAgents(t)
		}
	})
	d.putDuring(t, members, func() {
		must(t, "-n", namespace, "delete", "pods", "-l", "app=framedb-agent")
		awaitAgents(t)
	})

	logs := nodeFiles(t, "2", "mariadbd.log")
	if len(logs) != 1 {
		t.Fatalf("got the logs %v on node2, want that of its member", logs)
	}
	if log, err := os.ReadFile(logs[0]); err != nil || bytes.Count(log, []byte("mariadbd: Shutdown complete")) != 2 {
		t.Errorf("got %v and\n%s\nwant a clean shutdown with each of two pods", err, log)
	}

	d.putDuring(t, members, func() {
		node(t, "kill", "2")
		node(t, "start", "2")
		awaitAgents(t)
	})
}

// nodeFiles returns the files of a name in the data directory of a node.
func nodeFiles(t *testing.T, number, name string) []string {
	t.Helper()
	return strings.Fields(string(output(t, "find", os.Getenv("KUBELAB_RUN")+"/nodes/"+number+"/fs/var/lib", "-path", "*/framedb/*", "-name", name)))
}

func (d *deployment) installAgain(t *testing.T) {
	uninstall(t)
	rollOut(t, "install", chart, "--set", openAgents, "--values", d.values)
}

// adopt deletes all that the overlay for removal deletes, and the password. Only the buckets' folders remain.
func (d *deployment) adopt(t *testing.T) {
	uninstall(t)
	must(t, "-n", namespace, "delete", "secret", "framedb-password")
	applyRemoval(t, "overlays/removal")
	if left := nodeFiles(t, "2", "raft"); len(left) > 0 {
		t.Fatalf("got %v, want the Raft log to be gone", left)
	}

	rollOut(t, "install", chart, "--set", openAgents, "--values", d.values)
	awaitMarks(t, "!bucket.framedb/site", "node1 true true node2 true true node3 true true")

	for _, node := range nodeNames {
		inPod(t, "node1", fmt.Sprintf("bucket adopt site-%s --node %[1]s", node), nil)
	}
	inPod(t, "node3", "bucket adopt old --password-file -", []byte(password))
	inPod(t, "node1", "bucket adopt corpus", nil)

	if results := inPod(t, "node2", "job results corpus shapes", nil); strings.Count(results, `"shape"`) != 4 {
		t.Errorf("got\n%s\nwant the results of four pictures", results)
	}
	awaitMarks(t, "bucket.framedb/site", "node1 true true node2 true true node3 true true")
}

func applyRemoval(t *testing.T, of string) {
	t.Helper()
	overlay := ownOverlay(t, of)
	must(t, "apply", "-k", overlay)
	must(t, "-n", "framedb-removal", "rollout", "status", "daemonset/framedb-removal", "--timeout=120s")
	must(t, "delete", "-k", overlay, "--timeout=120s")
}

func deleteBuckets(t *testing.T) {
	uninstall(t)
	applyRemoval(t, "overlays/removal+delete-buckets")
	if left := nodeFiles(t, "2", "*"); len(left) > 0 {
		t.Errorf("got %v, want nothing", left)
	}
}

// fillDisk fills node2 through its member. Then it frees the space again.
func (d *deployment) fillDisk(t *testing.T) {
	before := must(t, "-n", namespace, "get", "pods", "-o", "name")
	db := connectToAgents(t)
	defer db.Close()

	store, err := db.Objects(t.Context(), "site-node2")
	filler, count := noise(0, 16<<20), 0
	for ; err == nil; count++ {
		err = putLikeCurl(fmt.Sprintf("site-node2/objects/fill/%d", count), filler)
	}
	if !strings.Contains(err.Error(), string(wire.CodeDiskFull)) || count < 10 {
		t.Fatalf("got %v at put %d, want disk_full after ten or more", err, count)
	}

	// Once the kubelet has measured the full disk, it reports that within two rounds of 10 s.
	var free float64
	eventually(t, 2*time.Minute, "the kubelet has measured the full disk", func() (err error) {
		if free, err = measuredFree("node2"); err == nil && free > 0.22 {
			err = fmt.Errorf("it has measured %.2f as free", free)
		}
		return err
	})
	t.Logf("disk_full after %d MiB, with %.1f %% of the disk free", 16*(count-1), 100*free)

	if _, err := kubectl("wait", "node/node2", "--for=condition=DiskPressure", "--timeout=25s"); err == nil || free < 0.15 {
		t.Errorf("got disk pressure with %.2f free, want none", free)
	}
	if after := must(t, "-n", namespace, "get", "pods", "--field-selector", "status.phase=Running", "-o", "name"); after != before {
		t.Errorf("got the pods\n%s\nwant\n%s", after, before)
	}

	for i := range count - 1 {
		if err := store.Delete(t.Context(), objects.Key(fmt.Sprintf("fill/%d", i)), objects.Condition{}); err != nil {
			t.Fatal(err)
		}
	}
	eventually(t, 3*time.Minute, "deleting makes room", func() error {
		_, err := store.Put(t.Context(), "fill/again", bytes.NewReader(filler), objects.PutOptions{})
		return err
	})
}

// putLikeCurl sends the bytes to the agent of node2 only after it has agreed to take them.
func putLikeCurl(path string, data []byte) error {
	req, err := http.NewRequest("PUT", "http://"+nodeIPs()[1]+":5000/v1/framedbs/"+path, bytes.NewReader(data))
	if err != nil {
		return err
	}
	req.Header.Set("Expect", "100-continue")

	resp, err := (&http.Transport{ExpectContinueTimeout: time.Minute, DisableKeepAlives: true}).RoundTrip(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()

	answer, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode >= 300 {
		err = fmt.Errorf("%s: %s", resp.Status, answer)
	}
	return err
}

// measuredFree returns the share of a node's disk that its kubelet takes for free.
func measuredFree(node string) (float64, error) {
	out, err := kubectl("get", "--raw", "/api/v1/nodes/"+node+"/proxy/stats/summary")
	if err != nil {
		return 0, err
	}

	var summary struct {
		Node struct {
			FS struct{ AvailableBytes, CapacityBytes float64 }
		}
	}
	err = json.Unmarshal([]byte(out), &summary)
	return summary.Node.FS.AvailableBytes / max(summary.Node.FS.CapacityBytes, 1), err
}

// provokeDiskPressure shows that the kubelet would have noticed a fuller disk.
func provokeDiskPressure(t *testing.T) {
	disk := os.Getenv("KUBELAB_RUN") + "/nodes/1"
	var fs syscall.Statfs_t
	if err := syscall.Statfs(disk, &fs); err != nil {
		t.Fatal(err)
	}

	output(t, "fallocate", "--length", fmt.Sprint(int64(fs.Bavail-fs.Blocks/8)*fs.Bsize), disk+"/filler")
	must(t, "wait", "node/node1", "--for=condition=DiskPressure", "--timeout=120s")
}
