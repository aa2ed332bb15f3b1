//go:build e2e

package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestBackupIsSwitchedOnForThreeMembers(t *testing.T) {
	t.Parallel()
	checkWrites := switchBackupOn(t, "switch-three", 3)
	checkWrites()
}

func TestBackupIsSwitchedOnAndOffForTwoMembers(t *testing.T) {
	t.Parallel()
	const name = "switch-two"
	checkWrites := switchBackupOn(t, name, 2)

	before := podUIDs(t, name)
	mustAPI(t, "PATCH", "/v1/clusters/"+name+"?wait=0s", `{"backup": false}`)
	awaitNewPods(t, name, 2, before)
	awaitClaims(t, name, "")
	checkWrites()
}

func TestBackupOfOneMemberGrowsAndOutlivesItsStatefulSet(t *testing.T) {
	t.Parallel()
	const name = "switch-one"
	checkWrites := switchBackupOn(t, name, 1)
	checkWrites()

	customize(t, name, `"storage_class": "`+name+`", "storage_size": "1Gi"`)
	awaitClaims(t, name, "1Gi")
	must(t, "-n", namespace, "wait", "statefulset/"+name+"-redis-node", "--for=jsonpath={.status.updatedReplicas}=1", "--timeout=120s")

	before := podUIDs(t, name)
	must(t, "-n", namespace, "delete", "statefulset", name+"-redis-node")
	awaitNewPods(t, name, 1, before)
	checkWrites()
}

// switchBackupOn creates a cluster, and moves it to volumes under writes. Their class has the cluster's name.
func switchBackupOn(t *testing.T, name string, members int) (checkWrites func()) {
	t.Helper()
	must(t, "apply", "-f", file(t, `apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: `+name+`}
provisioner: kubernetes.io/no-provisioner
allowVolumeExpansion: true
`))
	t.Cleanup(func() { must(t, "delete", "storageclass", name) })
	for i := range max(members, 2) { // a temporary member needs one too
		provideVolumeOf(t, name, fmt.Sprint(name, "-", i))
	}

	createWith(t, name, sized(members)+`, "kubernetes": {"storage_class": "`+name+`", "storage_size": "512Mi"}`)
	eventually(t, 3*time.Minute, name+" is ready", ready(name, members))
	checkWrites = keepWriting(t, name)

	before := podUIDs(t, name)
	mustAPI(t, "PATCH", "/v1/clusters/"+name+"?wait=0s", `{"backup": true}`)
	awaitNewPods(t, name, members, before)
	awaitClaims(t, name, strings.TrimSpace(strings.Repeat("512Mi ", members)))

	mounted := must(t, "-n", namespace, "get", "pods", "-l", "release="+name, "-o", "jsonpath={..claimName}")
	if len(strings.Fields(mounted)) != members {
		t.Errorf("got the mounted claims %q, want %d", mounted, members)
	}
	return checkWrites
}

// awaitClaims waits until a cluster's claims have these sizes.
func awaitClaims(t *testing.T, name, want string) {
	t.Helper()
	eventually(t, 2*time.Minute, "the claims of "+name, func() error {
		got, err := kubectl("-n", namespace, "get", "persistentvolumeclaims", "-l", "release="+name,
			"-o", "jsonpath={.items[*].spec.resources.requests.storage}")
		if err == nil && got != want {
			err = fmt.Errorf("got the sizes %q, want %q", got, want)
		}
		return err
	})
}
