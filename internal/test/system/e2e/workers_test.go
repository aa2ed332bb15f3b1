//go:build e2e

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// workersNamespace enforces the Pod Security level "restricted".
const workersNamespace = "workers"

// hostVolume is a claim for a directory of this machine. Its arguments are a name and the directory.
const hostVolume = `
apiVersion: v1
kind: PersistentVolume
metadata: {name: workers-%[1]s}
spec:
  capacity: {storage: 1Mi}
  accessModes: [ReadOnlyMany]
  storageClassName: ""
  claimRef: {namespace: workers, name: %[1]s}
  hostPath: {path: %[2]q}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: %[1]s, namespace: workers}
spec: {accessModes: [ReadOnlyMany], storageClassName: "", resources: {requests: {storage: 1Mi}}}
---`

// workerOverlay gives the pods of an example Python and the client, which a user's image would have.
const workerOverlay = `
resources: [example.yaml]
patches:
- target: {kind: Job|DaemonSet}
  patch: |-
    - {op: add, path: /spec/template/spec/volumes/-, value: {name: usr, persistentVolumeClaim: {claimName: usr, readOnly: true}}}
    - {op: add, path: /spec/template/spec/volumes/-, value: {name: packages, persistentVolumeClaim: {claimName: packages, readOnly: true}}}
    - {op: add, path: /spec/template/spec/containers/0/volumeMounts/-, value: {name: usr, mountPath: /usr, readOnly: true}}
    - {op: add, path: /spec/template/spec/containers/0/volumeMounts/-, value: {name: packages, mountPath: /packages, readOnly: true}}
    - {op: add, path: /spec/template/spec/containers/0/env/-, value: {name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}}
`

// otherProgram replaces the program of the overlay example-job.
const otherProgram = `
- target: {kind: ConfigMap}
  patch: |-
    - {op: replace, path: /data/shapes.py, value: %q}
`

func createWorkersNamespace(t *testing.T) {
	t.Helper()
	must(t, "create", "namespace", workersNamespace)
	must(t, "label", "namespace", workersNamespace, "pod-security.kubernetes.io/enforce=restricted")
	giveToken(t, workersNamespace)
	must(t, "apply", "-f", file(t, fmt.Sprintf(hostVolume, "usr", "/usr")+fmt.Sprintf(hostVolume, "packages", os.Getenv("E2E_PACKAGES"))))

	t.Cleanup(func() {
		must(t, "delete", "namespace", workersNamespace, "--wait=false")
		must(t, "delete", "persistentvolumes", "workers-usr", "workers-packages", "framedb-sockets."+workersNamespace, "--wait=false")
	})
}

// startWorkers applies an example as the manual does. patches are further ones for its overlay.
func startWorkers(t *testing.T, example, patches string) {
	t.Helper()
	render := []string{"deploy", "render", "--overlay", example, "--namespace", workersNamespace, "--image", "localhost/worker:e2e"}
	rendered := output(t, os.Getenv("E2E_BINARY"), render...)

	dir := t.TempDir()
	writeFile(t, filepath.Join(dir, "example.yaml"), rendered)
	writeFile(t, filepath.Join(dir, "kustomization.yaml"), []byte(workerOverlay+patches))
	must(t, "apply", "-k", dir)
}

// runJob runs the overlay example-job to its end, and returns what its pods have printed.
func runJob(t *testing.T, patches string) string {
	t.Helper()
	startWorkers(t, "example-job", patches)
	_, failed := kubectl("-n", workersNamespace, "wait", "job/shapes", "--for=condition=Complete", "--timeout=180s")

	logs, err := kubectl("-n", workersNamespace, "logs", "-l", "app=shapes", "--tail=-1")
	if failed != nil || err != nil {
		t.Fatalf("%v, %v\n%s\n%s\n%s", failed, err, logs, must(t, "-n", workersNamespace, "get", "events"), state())
	}
	if strings.Contains(logs, "Traceback") {
		t.Errorf("a worker has failed:\n%s", logs)
	}

	must(t, "-n", workersNamespace, "delete", "job/shapes", "--cascade=foreground", "--timeout=60s")
	return logs
}

func writeFile(t *testing.T, path string, content []byte) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, content, 0o644); err != nil {
		t.Fatal(err)
	}
}
