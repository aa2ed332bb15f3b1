//go:build e2e

package e2e

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"image"
	"image/png"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

var nodeNames = [...]string{"node1", "node2", "node3"}

// tryInPod runs a command line in the pod of a node's agent, like the manual's alias.
func tryInPod(node, command string, stdin []byte) (string, error) {
	pod, err := findPod(namespace, "app=framedb-agent", "spec.nodeName="+node)
	if err != nil {
		return "", err
	}

	cmd := exec.Command("kubectl", append([]string{"-n", namespace, "exec", "-i", pod.Metadata.Name, "--", "framedb"}, strings.Fields(command)...)...)
	cmd.Stdin = bytes.NewReader(stdin)
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("framedb %s: %w: %s", command, err, out)
	}
	return string(out), err
}

func inPod(t *testing.T, node, command string, stdin []byte) string {
	t.Helper()
	out, err := tryInPod(node, command, stdin)
	if err != nil {
		t.Fatalf("%v\n%s", err, state())
	}
	return out
}

// picture returns a PNG of noise. With 300 rows, it is large enough to be stored as a file.
func picture(t *testing.T, rows int) []byte {
	t.Helper()
	img := image.NewRGBA(image.Rect(0, 0, 400, rows))
	copy(img.Pix, noise(rows, len(img.Pix)))
	for alpha := 3; alpha < len(img.Pix); alpha += 4 {
		img.Pix[alpha] = 0xff
	}

	var encoded bytes.Buffer
	if err := png.Encode(&encoded, img); err != nil {
		t.Fatal(err)
	}
	return encoded.Bytes()
}

// originValues returns a values file with a volume that has one picture. As on an NFS export, the agents
// may not read its lost+found.
func originValues(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	writeFile(t, filepath.Join(dir, "linked.png"), picture(t, 200))

	lost := filepath.Join(dir, "lost+found")
	if err := errors.Join(os.Mkdir(lost, 0o700), os.Chown(lost, 65534, 65534)); err != nil {
		t.Fatal(err)
	}
	return file(t, fmt.Sprintf("origins: [{name: nas, hostPath: {path: %q}}]", dir))
}

// useBuckets follows the manual from an install with originValues on. It leaves the bucket corpus on
// node1, and the set site.
func useBuckets(t *testing.T) {
	t.Helper()
	createWorkersNamespace(t)

	start := time.Now()
	runTheReadmesJob(t)
	t.Logf("a bucket, a link and the README's job in %v", time.Since(start).Round(time.Second))

	start = time.Now()
	inPod(t, "node2", "bucket create site --each-node --wait 2m", nil)
	t.Logf("a set on three nodes in %v", time.Since(start).Round(100*time.Millisecond))
	runAJobOnEachNode(t)

	if _, err := tryInPod("node1", "bucket create third", nil); err == nil || !strings.Contains(err.Error(), "resources.limits.memory") {
		t.Errorf("got %v for a third database on node1, want a refusal that names the limit", err)
	}
	awaitMarks(t, "bucket.framedb/corpus", "node1 true true")
	awaitMarks(t, "bucket.framedb/site", "node1 true true node2 true true node3 true true")
	inPod(t, "node1", "status --check", nil)
}

func runTheReadmesJob(t *testing.T) {
	t.Helper()
	inPod(t, "node1", "bucket create corpus --wait 2m", nil)
	inPod(t, "node2", "object put corpus/photos/large.png -", picture(t, 300))
	inPod(t, "node2", "object put corpus/photos/small.png -", picture(t, 20))
	inPod(t, "node3", "bucket link corpus/photos/nas/ /origins/nas --shared", nil)

	logs := runJob(t, "")
	for _, want := range []string{
		"photos/large.png {'shape': [300, 400, 3]}", "photos/small.png {'shape': [20, 400, 3]}", "photos/nas/linked.png {'shape': [200, 400, 3]}",
	} {
		if !strings.Contains(logs, want) {
			t.Errorf("got\n%s\nwant the line %s", logs, want)
		}
	}
}

// runAJobOnEachNode checks that each worker begins with a file of its own node. Later it may help the others.
func runAJobOnEachNode(t *testing.T) {
	t.Helper()
	const filesPerNode, size = 20, 150 << 10

	db := connectToAgents(t)
	defer db.Close()
	for _, node := range nodeNames {
		member, err := db.Objects(t.Context(), wire.FrameDBID("site-"+node))
		for i := 0; i < filesPerNode && err == nil; i++ {
			_, err = member.Put(t.Context(), objects.Key(fmt.Sprintf("files/%s/%d", node, i)), bytes.NewReader(noise(i, size)), objects.PutOptions{})
		}
		if err != nil {
			t.Fatal(err)
		}
	}

	program, err := os.ReadFile("testdata/nodes.py")
	if err != nil {
		t.Fatal(err)
	}
	// The example prefers the node of corpus.
	runJob(t, fmt.Sprintf(otherProgram, program)+`- target: {kind: Job}
  patch: |-
    - {op: remove, path: /spec/template/spec/affinity}
    - {op: replace, path: /spec/template/spec/topologySpreadConstraints/0/whenUnsatisfiable, value: DoNotSchedule}
`)

	var results, firsts int
	for line := range strings.Lines(inPod(t, "node1", "job results site nodes", nil)) {
		var r struct {
			Key   string
			Value struct {
				Node  string
				First bool
				Bytes int
			}
		}
		if err := json.Unmarshal([]byte(line), &r); err != nil || r.Value.Bytes != size {
			t.Fatalf("got the result %s, %v; want one of %d bytes", line, err, size)
		}

		results++
		if r.Value.First && strings.Contains(r.Key, r.Value.Node) {
			firsts++
		}
	}
	if results != filesPerNode*len(nodeNames) || firsts != len(nodeNames) {
		t.Errorf("got %d results, and %d workers that began on their own node; want all", results, firsts)
	}
	t.Log(inPod(t, "node1", "job status site nodes", nil))
}

// awaitMarks waits until the nodes of a selector are as wanted: each name, and its annotations for two autoscalers.
func awaitMarks(t *testing.T, selector, want string) {
	t.Helper()
	const marks = `jsonpath={range .items[*]}{.metadata.name} {.metadata.annotations.karpenter\.sh/do-not-disrupt} ` +
		`{.metadata.annotations.cluster-autoscaler\.kubernetes\.io/scale-down-disabled} {end}`

	eventually(t, time.Minute, "the marks of the nodes with "+selector, func() error {
		out, err := kubectl("get", "nodes", "-l", selector, "-o", marks)
		if got := strings.Join(strings.Fields(out), " "); err == nil && got != want {
			err = fmt.Errorf("got %q, want %q", got, want)
		}
		return err
	})
}

// removeBuckets removes what useBuckets has left, which frees the nodes for autoscalers.
func removeBuckets(t *testing.T) {
	t.Helper()
	inPod(t, "node1", "bucket remove corpus site --yes", nil)
	awaitMarks(t, "!bucket.framedb/corpus,!bucket.framedb/site", "node1 node2 node3")
}

func noise(seed, size int) []byte { return testkit.Noise(fmt.Sprint(seed), size) }
