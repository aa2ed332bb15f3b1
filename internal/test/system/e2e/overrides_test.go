//go:build e2e

package e2e

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"
)

// createWith creates a cluster from JSON fields and removes it when the test ends.
func createWith(t *testing.T, name, fields string) {
	t.Helper()
	createOn(t, name, tag, fields)
}

func createOn(t *testing.T, name, nodeTag, fields string) {
	t.Helper()
	t.Cleanup(func() {
		f := fleet{name}
		f.remove(t)
		eventually(t, 2*time.Minute, "nothing is left", f.checkNothingLeft)
	})
	mustAPI(t, "POST", "/v1/clusters?wait=0s", fmt.Sprintf(`{"name": %q, "node_tag": %q, %s}`, name, nodeTag, fields))
}

// customize replaces a cluster's Kubernetes settings.
func customize(t *testing.T, name, fields string) {
	t.Helper()
	mustAPI(t, "PATCH", "/v1/clusters/"+name+"?wait=0s", `{"kubernetes": {`+fields+`}}`)
}

// awaitReason waits until a cluster reports the reason.
func awaitReason(t *testing.T, name, reason string) {
	t.Helper()
	eventually(t, 2*time.Minute, name+" reports: "+reason, func() error {
		c, err := show(nodeIPs()[0], name)
		if err == nil && !strings.Contains(c.Status.Reason, reason) {
			err = fmt.Errorf("%+v", c.Status)
		}
		return err
	})
}

// writeFrame writes the key that has checks, and waits until all members hold it.
func writeFrame(t *testing.T, name string, members int) {
	t.Helper()
	eventually(t, 2*time.Minute, "all members hold the frame", func() error {
		_, err := application("node1", "-h", memberHost(name, master(t, name)), "set", "frame", "kept")
		for i := range members {
			if out, _ := application("node1", "-h", memberHost(name, fmt.Sprint(name, "-redis-node-", i)), "get", "frame"); out != "kept" {
				err = errors.Join(err, fmt.Errorf("member %d has %q", i, out))
			}
		}
		return err
	})
}

// replaced waits until the cluster is ready and consists of new pods only.
func replaced(t *testing.T, name string, members int, before map[string]bool) {
	t.Helper()
	eventually(t, 4*time.Minute, "the pods of "+name+" are replaced", func() error {
		now := podUIDs(t, name)
		for uid := range now {
			if before[uid] {
				return errors.Join(errors.New("an old pod remains"), ready(name, members)())
			}
		}
		if len(now) != members {
			return errors.Join(fmt.Errorf("%d pods", len(now)), ready(name, members)())
		}
		// The status may still describe the old pods.
		if _, err := application("node1", "-h", memberHost(name, name+"-redis-node-0"), "dbsize"); err != nil {
			return err
		}
		return ready(name, members)()
	})
}

func TestImageRunsWithoutRoot(t *testing.T) {
	t.Parallel()
	must(t, "run", "version", "--image=localhost/framedb:e2e", "--restart=Never",
		`--overrides={"spec": {"securityContext": {"runAsNonRoot": true}}}`, "--", "--version")
	t.Cleanup(func() { must(t, "delete", "pod", "version") })
	must(t, "wait", "pod/version", "--for=jsonpath={.status.phase}=Succeeded", "--timeout=120s")
	if out := must(t, "logs", "version"); !strings.Contains(out, "e2e") {
		t.Errorf("the image prints the version %q", out)
	}
}

func TestSingleMemberFollowsItsSettings(t *testing.T) {
	const name = "cluster-single"
	const pod = name + "-redis-node-0"
	const placed = `"tolerations": [{"key": "video", "operator": "Exists"}], "priority_class": "framedb-agent",
		"node_affinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [
			{"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": ["node2"]}]}]}}`
	kib, err := strconv.Atoi(strings.TrimSuffix(must(t, "get", "node", "node2", "-o", "jsonpath={.status.allocatable.memory}"), "Ki"))
	if err != nil {
		t.Fatal(err)
	}
	fitsOnce := placed + fmt.Sprintf(`, "resources": {"requests": {"memory": "%dKi"}, "limits": {"memory": "%[1]dKi"}}`, kib*6/10)
	must(t, "taint", "nodes", "--all", "video:NoSchedule")
	t.Cleanup(func() { must(t, "taint", "nodes", "--all", "video-") })

	t.Log("a pod that never ran is replaced")
	createWith(t, name, `"replicas": 1, "quorum": 1`)
	awaitReason(t, name, "untolerated taint")
	before := podUIDs(t, name)
	customize(t, name, fitsOnce)
	replaced(t, name, 1, before)

	t.Log("without room for a second member, the operator deletes the pod")
	before = podUIDs(t, name)
	customize(t, name, fitsOnce+`, "labels": {"team": "video"}`)
	awaitReason(t, name, "Insufficient memory")
	must(t, "-n", namespace, "delete", "pod", pod, "--wait=false")
	replaced(t, name, 1, before)

	t.Log("with room, the member restarts and keeps its frames")
	writeFrame(t, name, 1)
	before = podUIDs(t, name)
	customize(t, name, placed+`, "labels": {"team": "video"}, "annotations": {"note": "mine"}`)
	replaced(t, name, 1, before)
	awaitFrame(t, name)
	got := must(t, "-n", namespace, "get", "pod", pod, "-o", "jsonpath={.spec.nodeName} {.spec.priorityClassName} {.metadata.labels.team} {.metadata.annotations.note}")
	if want := "node2 framedb-agent video mine"; got != want {
		t.Errorf("the pod has %q, want %q", got, want)
	}
}

// provideVolume creates a volume of the class "shared" that every node can mount.
// The lab's provisioner creates volumes that only root can write to.
func provideVolume(t *testing.T, name string) {
	t.Helper()
	provideVolumeOf(t, "shared", name)
}

func provideVolumeOf(t *testing.T, class, name string) {
	t.Helper()
	dir := "/tmp/hostpath_pv/" + name // private to this lab
	if err := errors.Join(os.Mkdir(dir, 0o777), os.Chmod(dir, 0o777)); err != nil {
		t.Fatal(err)
	}
	must(t, "apply", "-f", file(t, fmt.Sprintf(`apiVersion: v1
kind: PersistentVolume
metadata: {name: %s}
spec: {storageClassName: %s, accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, hostPath: {path: %s, type: Directory}}
`, name, class, dir)))
	t.Cleanup(func() {
		must(t, "delete", "persistentvolume", name, "--wait=false")
		os.RemoveAll(dir)
	})
}

func TestClusterKeepsBackupOnVolumes(t *testing.T) {
	t.Parallel()
	const name = "cluster-backup"
	for i := range 3 {
		provideVolume(t, fmt.Sprint("backup-", i))
	}

	t.Log("a mistyped class is corrected")
	createWith(t, name, `"replicas": 3, "quorum": 2, "backup": true, "kubernetes": {"storage_class": "typo"}`)
	awaitReason(t, name, "unbound")
	customize(t, name, `"storage_class": "shared", "storage_size": "512Mi"`)
	eventually(t, 3*time.Minute, name+" is ready", ready(name, 3))
	writeFrame(t, name, 3)

	t.Log("another size replaces the StatefulSet, but no pod and no bound volume")
	before := podUIDs(t, name)
	customize(t, name, `"storage_class": "shared", "storage_size": "1Gi"`)
	eventually(t, 2*time.Minute, "the new StatefulSet counts the pods as up to date", func() error {
		out, err := kubectl("-n", namespace, "get", "statefulset", name+"-redis-node", "-o",
			"jsonpath={.spec.volumeClaimTemplates[0].spec.resources.requests.storage} {.status.updatedReplicas}")
		if err == nil && out != "1Gi 3" {
			err = errors.New(out)
		}
		return err
	})
	if now := podUIDs(t, name); !maps.Equal(now, before) {
		t.Errorf("the pods were %v and are %v", before, now)
	}

	t.Log("the frame survives the loss of all pods")
	must(t, "-n", namespace, "delete", "pods", "-l", "release="+name, "--wait=false")
	replaced(t, name, 3, before)
	awaitFrame(t, name)
}
