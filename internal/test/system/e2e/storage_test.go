//go:build e2e

package e2e

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/test/testkit"
)

// The lab has neither TiDB Operator nor TiDB: the test writes the
// operator's status, and what answers at the URL is MariaDB.

const storageNamespace = "framedb-storage"

// crds are the operator's: the real ones where FRAMEDB_TEST_TIDB_CRDS names
// their folder, or else small ones that stand in for them.
var crds = cmp.Or(os.Getenv("FRAMEDB_TEST_TIDB_CRDS"), "../../../../deploy/kubernetes/testdata/tidb-operator.yaml")

// storage is a persistent instance as the v1 API shows it.
type storage struct {
	Generation uint64
	Status     struct {
		Phase, Reason, Engine, URL string
		ObservedGeneration         uint64 `json:"observed_generation"`
		Ready                      struct{ PD, TiKV, TiDB int }
	}
}

func showStorage(id string) (s storage, err error) {
	b, err := api("GET", "/v1/storage/"+id, "")
	if err == nil {
		err = json.Unmarshal(b, &s)
	}
	return s, err
}

// waitForPhase waits until the FrameDB reports the phase and the reason.
func waitForPhase(t *testing.T, id, phase, reason string) (s storage) {
	t.Helper()
	eventually(t, 90*time.Second, fmt.Sprintf("%s is %s, %q", id, phase, reason), func() (err error) {
		s, err = showStorage(id)
		if err == nil && (s.Status.Phase != phase || !strings.Contains(s.Status.Reason, reason)) {
			err = fmt.Errorf("%s: %s", s.Status.Phase, s.Status.Reason)
		}
		return err
	})
	return s
}

// isReady waits until the newest generation is brought about.
func isReady(t *testing.T, id string) (s storage) {
	t.Helper()
	eventually(t, 90*time.Second, id+" is ready", func() (err error) {
		s, err = showStorage(id)
		if err == nil && (s.Status.Phase != "ready" || s.Status.Reason != "" || s.Status.ObservedGeneration != s.Generation) {
			err = fmt.Errorf("%+v", s)
		}
		return err
	})
	return s
}

func inStorage(t *testing.T, args ...string) string {
	t.Helper()
	return must(t, append([]string{"-n", storageNamespace}, args...)...)
}

// setOperatorStatus writes the status of a group whose servers all run.
func setOperatorStatus(t *testing.T, kind, id string) {
	t.Helper()
	var o struct {
		Metadata struct{ Generation int }
		Spec     struct{ Replicas int }
	}
	if err := json.Unmarshal([]byte(inStorage(t, "get", kind, id, "-o", "json")), &o); err != nil {
		t.Fatal(err)
	}
	n, now := o.Spec.Replicas, time.Now().UTC().Format(time.RFC3339)
	condition := func(kind string) map[string]any {
		return map[string]any{"type": kind, "status": "True", "reason": kind, "message": "", "lastTransitionTime": now}
	}
	status, err := json.Marshal(map[string]any{"status": map[string]any{
		"observedGeneration": o.Metadata.Generation, "selector": "x=y", "version": "v8.5.2",
		"replicas": n, "readyReplicas": n, "updatedReplicas": n, "currentReplicas": n,
		"conditions": []any{condition("Ready"), condition("Synced"), condition("Available")},
	}})
	if err != nil {
		t.Fatal(err)
	}
	inStorage(t, "patch", kind, id, "--subresource=status", "--type=merge", "-p", string(status))
}

func setOperatorStatusAll(t *testing.T, id string) {
	t.Helper()
	for _, kind := range []string{"pdgroups", "tikvgroups", "tidbgroups"} {
		setOperatorStatus(t, kind, id)
	}
}

// database is a mariadbd that has executed what TiDB executes when it first
// starts.
type database struct {
	t    *testing.T
	dir  string
	port int
}

func newDatabase(t *testing.T) *database {
	t.Helper()
	dir, err := os.MkdirTemp("", "e2edb")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	d := &database{t: t, dir: dir}
	if err := os.Mkdir(filepath.Join(dir, "data"), 0o700); err != nil {
		t.Fatal(err)
	}
	var tables []byte
	for _, file := range []string{"/usr/share/mysql/mysql_system_tables.sql", "/usr/share/mysql/mariadb_system_tables.sql", "/usr/share/mariadb/mariadb_system_tables.sql"} {
		if tables, err = os.ReadFile(file); err == nil {
			break
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	bootstrap := d.mariadbd("--bootstrap")
	bootstrap.Stdin = io.MultiReader(strings.NewReader("CREATE DATABASE mysql;\nUSE mysql;\nSET @auth_root_socket=NULL;\n"), bytes.NewReader(tables))
	if out, err := bootstrap.CombinedOutput(); err != nil {
		t.Fatalf("mariadbd --bootstrap: %v: %s", err, out)
	}
	l, err := net.Listen("tcp", ":0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	d.port = l.Addr().(*net.TCPAddr).Port
	return d
}

func (d *database) mariadbd(args ...string) *exec.Cmd {
	return exec.Command("mariadbd", append([]string{
		"--no-defaults", "--user=root", "--datadir=" + filepath.Join(d.dir, "data"), "--tmpdir=" + d.dir, "--innodb-buffer-pool-size=32M",
	}, args...)...)
}

// start starts it, as the host of this test, where the Service leads to.
func (d *database) start(setup string) {
	d.t.Helper()
	init := filepath.Join(d.dir, "setup.sql")
	if err := os.WriteFile(init, []byte(setup), 0o600); err != nil {
		d.t.Fatal(err)
	}
	var log bytes.Buffer
	cmd := d.mariadbd("--socket="+filepath.Join(d.dir, "s"), "--pid-file="+filepath.Join(d.dir, "pid"), "--port="+strconv.Itoa(d.port),
		"--bind-address=0.0.0.0", "--skip-name-resolve", "--init-file="+init,
		"--character-set-server=utf8mb4", "--collation-server=utf8mb4_bin")
	cmd.Stderr = &log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		d.t.Fatal(err)
	}
	d.t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
		if d.t.Failed() {
			d.t.Logf("mariadbd: %s", &log)
		}
	})
}

// pointService points a Service to a local port in place of TiDB's pods.
func pointService(t *testing.T, service string, port int) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "slice.yaml")
	slice := fmt.Sprintf(`apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: %[1]s-test, namespace: %[2]s, labels: {kubernetes.io/service-name: %[1]s, endpointslice.kubernetes.io/managed-by: e2e}}
addressType: IPv4
ports: [{name: mysql, port: %[3]d, protocol: TCP}]
endpoints: [{addresses: [%[4]s], conditions: {ready: true}}]
`, service, storageNamespace, port, os.Getenv("KUBELAB_HOST_IP"))
	if err := os.WriteFile(file, []byte(slice), 0o600); err != nil {
		t.Fatal(err)
	}
	must(t, "apply", "-f", file)
	t.Cleanup(func() { kubectl("-n", storageNamespace, "delete", "endpointslice", service+"-test") })
}

// ofStorage lists the objects of a persistent instance.
func ofStorage(t *testing.T, id string) []string {
	t.Helper()
	return strings.Fields(inStorage(t, "get", "clusters.core.pingcap.com,pdgroups,tikvgroups,tidbgroups,secrets,configmaps,services,persistentvolumeclaims,poddisruptionbudgets",
		"-l", "framedb/storage="+id, "-o", "name"))
}

// tikvClaim is a claim as the operator makes it, of a class that does not allow expansion.
const tikvClaim = `apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: fixed}
provisioner: kubernetes.io/host-path
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-disk-tikv
  namespace: ` + storageNamespace + `
  labels: {framedb/storage: disk, pingcap.com/component: tikv, pingcap.com/volume-name: data}
spec: {storageClassName: fixed, accessModes: [ReadWriteOnce], resources: {requests: {storage: 20Gi}}}
`

func TestPersistentInstanceIsCreatedScaledAndRemoved(t *testing.T) {
	const id = "disk"
	must(t, "delete", "-f", crds, "--ignore-not-found", "--timeout=60s")
	db := newDatabase(t)

	// Without the operator it says so; with it, it goes on by itself.
	mustAPI(t, "POST", "/v1/storage?wait=0s", `{"framedb_id": "disk", "node_tag": "node-1", "storage_size": "20Gi", "replicas": {"pd": 1, "tikv": 1, "tidb": 1}, "parameters": {"tikv": {"log": {"level": "warn"}}}}`)
	t.Cleanup(func() { api("DELETE", "/v1/storage/"+id+"?wait=0s", "") })
	waitForPhase(t, id, "creating", "install TiDB Operator v2")
	must(t, "apply", "--server-side", "-f", crds) // the real ones are too large for apply by the client
	must(t, "wait", "--for=condition=Established", "crd", "--all", "--timeout=30s")
	waitForPhase(t, id, "creating", "TiDB Operator has not looked at its PDGroup yet")
	if got := len(ofStorage(t, id)); got != 7 {
		t.Errorf("there are %d objects, want 7: %v", got, ofStorage(t, id))
	}

	// The operator's word is not enough: somebody has to answer.
	setOperatorStatusAll(t, id)
	waitForPhase(t, id, "creating", "does not answer yet")
	pointService(t, id, db.port)
	db.start(inStorage(t, "get", "configmap", id, "-o", `jsonpath={.data.bootstrap-sql}`))
	s := isReady(t, id)
	if s.Status.URL != "mysql://disk.framedb-storage.svc.cluster.local:4000" || s.Status.Engine != "mariadb" || s.Status.Ready.TiKV != 1 {
		t.Errorf("ready: %+v", s)
	}
	const object = "/v1/framedbs/" + id + "/objects/k"
	mustAPI(t, "PUT", object, "kept")

	t.Run("scale", func(t *testing.T) {
		inStorage(t, "patch", "tikvgroup", id, "--type=merge", "-p", `{"spec":{"template":{"spec":{"resources":{"memory":"8Gi"}}}}}`)
		must(t, "apply", "-f", file(t, tikvClaim))
		t.Cleanup(func() { kubectl("delete", "storageclass", "fixed") })
		inStorage(t, "wait", "--for=jsonpath={.status.phase}=Bound", "persistentvolumeclaim/data-disk-tikv", "--timeout=60s")
		mustAPI(t, "PATCH", "/v1/storage/"+id+"?wait=0s", `{"replicas": {"tikv": 3}, "storage_size": "30Gi"}`)
		waitForPhase(t, id, "degraded", "must support resize; allow that, or set the size back to 20Gi")
		beginChange(t, "storage", "update", id, "--size", "20Gi")
		waitForPhase(t, id, "degraded", "TiDB Operator has not looked at its TiKVGroup yet")

		// MariaDB cannot report full TiKV volumes, so the test takes the command of that finding.
		full := wire.PersistentInstance{ID: id, StorageSpec: wire.StorageSpec{StorageSize: "20Gi"}}
		beginChange(t, testkit.RemedyArgs(t, findings.DoubleVolumes(&full), "framedb storage")...)
		waitForPhase(t, id, "degraded", "volumes cannot grow to 40Gi")
		must(t, "patch", "storageclass", "fixed", "-p", `{"allowVolumeExpansion": true}`)
		waitForPhase(t, id, "degraded", "have not grown to 40Gi")
		inStorage(t, "patch", "persistentvolumeclaim", "data-disk-tikv", "-p", `{"spec": {"resources": {"requests": {"storage": "40Gi"}}}}`)
		inStorage(t, "patch", "persistentvolumeclaim", "data-disk-tikv", "--subresource=status", "--type=merge", "-p", `{"status": {"capacity": {"storage": "40Gi"}}}`)
		waitForPhase(t, id, "degraded", "TiDB Operator has not looked at its TiKVGroup yet")
		setOperatorStatusAll(t, id)
		if s := isReady(t, id); s.Status.Ready.TiKV != 3 {
			t.Errorf("scaled: %+v", s)
		}
		if got := inStorage(t, "get", "poddisruptionbudget", id+"-tikv", "-o", "jsonpath={.spec.minAvailable}"); got != "2" {
			t.Errorf("got a budget that keeps %s TiKV servers, want 2", got)
		}
		got := inStorage(t, "get", "tikvgroup", id, "-o", `jsonpath={.spec.replicas} {.spec.template.spec.volumes[0].storage} {.spec.template.spec.resources.memory} {.spec.template.spec.config}`)
		if !strings.HasPrefix(got, "3 40Gi 8Gi ") || !strings.Contains(got, `log.level = "warn"`) || !strings.HasSuffix(got, `storage.reserve-space = "4096MiB"`) {
			t.Errorf("the TiKVGroup has %s", got)
		}
	})
	t.Run("password", func(t *testing.T) {
		mustAPI(t, "PATCH", "/v1/storage/"+id+"?wait=0s", `{"password": "another-one"}`)
		isReady(t, id)
		if got := inStorage(t, "get", "secret", id, "-o", `jsonpath={.data.password}`); got != "YW5vdGhlci1vbmU=" {
			t.Errorf("the Secret has %s", got)
		}
		b, err := api("GET", object, "")
		if err != nil || string(b) != "kept" {
			t.Errorf("the object is %q, %v", b, err)
		}
	})
	t.Run("deleted by hand", func(t *testing.T) {
		inStorage(t, "delete", "configmap", id)
		eventually(t, time.Minute, "the ConfigMap is there again", func() error {
			_, err := kubectl("-n", storageNamespace, "get", "configmap", id)
			return err
		})
		isReady(t, id)
	})
	t.Run("remove", func(t *testing.T) {
		mustAPI(t, "DELETE", "/v1/storage/"+id+"?wait=0s", "")
		eventually(t, 60*time.Second, "nothing is left", func() error {
			if all := ofStorage(t, id); len(all) > 0 {
				return fmt.Errorf("%v", all)
			}
			if _, err := showStorage(id); err == nil || !strings.Contains(err.Error(), "404") {
				return fmt.Errorf("it is still in the store: %w", errors.Join(err))
			}
			return nil
		})
	})
	t.Run("somebody else's", func(t *testing.T) {
		const other = "theirs"
		inStorage(t, "create", "configmap", other, "--from-literal=k=v")
		t.Cleanup(func() { kubectl("-n", storageNamespace, "delete", "configmap", other) })
		mustAPI(t, "POST", "/v1/storage?wait=0s", `{"framedb_id": "theirs", "node_tag": "node-1"}`)
		waitForPhase(t, other, "creating", "there is a ConfigMap theirs in namespace framedb-storage that FrameDB did not create")
		mustAPI(t, "DELETE", "/v1/storage/"+other+"?wait=0s", "")
		eventually(t, time.Minute, "it is forgotten", func() error {
			if _, err := showStorage(other); err == nil {
				return errors.New("it is still in the store")
			}
			return nil
		})
		names := strings.Fields(inStorage(t, "get", "configmaps,clusters.core.pingcap.com,tidbgroups", "-o", "name"))
		if !slices.Contains(names, "configmap/"+other) {
			t.Errorf("what was theirs is gone: %v", names)
		}
	})
}

// beginChange runs a command whose work waits for the operator, which only the test plays.
func beginChange(t *testing.T, args ...string) {
	t.Helper()
	cmd := framedbCommand(append(args, "--wait", "0s")...)
	out, _ := cmd.CombinedOutput()
	if code := cmd.ProcessState.ExitCode(); code != 5 || !strings.Contains(string(out), "the work continues") {
		t.Fatalf("framedb %s: got the exit code %d, want 5 for work that continues:\n%s", strings.Join(args, " "), code, out)
	}
}
