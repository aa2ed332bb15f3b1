package kubernetes

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/deploy/tidbconf"
)

func TestTiKVsSettingsFitItsVolume(t *testing.T) {
	names := []string{"storage.reserve-space", "raft-engine.purge-threshold", "rocksdb.max-total-wal-size", "gc.enable-compaction-filter"}
	for _, c := range []struct{ size, parameters, want string }{
		{"10Gi", "", "1024MiB,512MiB,512MiB,false"},
		{"2G", "", "190MiB,128MiB,128MiB,false"},
		{"50Gi", "", ",2560MiB,2560MiB,"},
		{"100Gi", "", ",5120MiB,,"},
		{"200Gi", "", ",,,"},
		{"10Gi", `{"storage": {"reserve-space": "3GiB"}, "gc": {"enable-compaction-filter": true}}`, "3GiB,512MiB,512MiB,true"},
	} {
		tikv, err := tidbconf.Parse("tikv", json.RawMessage(c.parameters), nil)
		if err != nil {
			t.Fatal(err)
		}
		fitToVolume(tikv, c.size)
		var got []string
		for _, name := range names {
			got = append(got, strings.Trim(tikv[name], `"`))
		}
		if strings.Join(got, ",") != c.want {
			t.Errorf("%s %s: %q, want %s", c.size, c.parameters, got, c.want)
		}
	}
}

// claim creates a claim as the operator does. Its storage class does not allow expansion.
func (fx *tidbFixture) claim(name string, k kind, size string) {
	fx.t.Helper()
	o := &unstructured.Unstructured{Object: content{"apiVersion": "v1", "kind": "PersistentVolumeClaim", "spec": content{
		"accessModes": []any{"ReadWriteOnce"}, "resources": content{"requests": content{"storage": size}},
	}}}
	o.SetName(name)
	o.SetLabels(map[string]string{storageLabel: "disk", operatorsComponent: k.component(), operatorsVolume: serverVolume})
	if _, err := fx.dyn.Resource(claimResource).Namespace(fx.cfg.Namespace).Create(fx.ctx, o, metav1.CreateOptions{}); err != nil {
		fx.t.Fatal(err)
	}
}

func (fx *tidbFixture) resize(size string) error {
	spec := storageSpec(1, 1, 1)
	spec.StorageSize = size
	err := fx.ApplyStorage(fx.ctx, "disk", spec, deploy.StoragePassword{})
	fx.setAllHealthy("disk", spec.Replicas)
	return err
}

// The operator's admission policy never lets a group's size fall again.
func TestTiKVGroupGetsNoSizeThatItsClaimsCannotGet(t *testing.T) {
	fx := newTiDBFixture(t)
	fx.claim("pd", kindPD, pdStorage)
	fx.claim("tikv", kindTiKV, "5Gi")
	for _, step := range []struct{ size, refusal string }{{"5Gi", ""}, {"20Gi", "set the size back to 5Gi"}, {"4Gi", "cannot shrink"}, {"5Gi", ""}} {
		err := fx.resize(step.size)
		if (err == nil) != (step.refusal == "") || err != nil && (wire.AsError(err).Field != "storage_size" || !strings.Contains(err.Error(), step.refusal)) {
			t.Errorf("%s: %v", step.size, err)
		}
		if got := volumeSize(fx.object("disk", kindTiKV)); got != "5Gi" {
			t.Errorf("after %s the group has %s", step.size, got)
		}
	}
	fx.observed("disk", "it is ready again", isHealthy)
}

func TestTiKVGroupGrowsOnlyAfterADryRunHasSucceeded(t *testing.T) {
	fx := newTiDBFixture(t)
	if fx.fake == nil {
		t.Skip("only the fake API server can be made to fail")
	}
	fx.claim("tikv", kindTiKV, "5Gi")
	if err := fx.resize("5Gi"); err != nil {
		t.Fatal(err)
	}
	var answer error = apierrors.NewServiceUnavailable("the API server is away")
	fx.fake.PrependReactor("patch", claimResource.Resource, func(clienttesting.Action) (bool, runtime.Object, error) { return true, nil, answer })
	for _, want := range []string{"5Gi", "20Gi"} {
		err := fx.resize("20Gi")
		if got := volumeSize(fx.object("disk", kindTiKV)); got != want || (err == nil) != (answer == nil) {
			t.Errorf("after a dry run with the error %v, the group has %s: %v", answer, got, err)
		}
		answer = nil
	}
}

func TestTiKVVolumesAreReportedUntilTheyHaveGrown(t *testing.T) {
	fx := newTiDBFixture(t)
	if err := errors.Join(fx.resize("5Gi"), fx.resize("20Gi")); err != nil {
		t.Fatal(err)
	}
	fx.claim("tikv", kindTiKV, "5Gi")
	fx.observed("disk", "the claim is too small", func(s deploy.Storage) bool { return strings.Contains(s.Reason, "have not grown to 20Gi") })
	scaled := storageSpec(1, 1, 2)
	scaled.StorageSize = "20Gi"
	fx.apply("disk", scaled) // other changes go on
	fx.setAllHealthy("disk", scaled.Replicas)

	if err := fx.dyn.Resource(claimResource).Namespace(fx.cfg.Namespace).Delete(fx.ctx, "tikv", metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	fx.claim("tikv-grown", kindTiKV, "20Gi")
	fx.observed("disk", "the claim has grown", isHealthy)
}

func TestTiKVVolumeHasGrownOnlyWithItsCapacity(t *testing.T) {
	// Kubernetes' volume controller erases the capacity of an unbound claim, so only the fake keeps it.
	t.Setenv(kubeconfigVariable, "")
	fx := newTiDBFixture(t)
	fx.claim("tikv", kindTiKV, "20Gi")
	claims := fx.dyn.Resource(claimResource).Namespace(fx.cfg.Namespace)

	for capacity, hasGrown := range map[string]bool{"5Gi": false, "20Gi": true, "32Gi": true} {
		claim, err := claims.Get(fx.ctx, "tikv", metav1.GetOptions{})
		if err != nil {
			t.Fatal(err)
		}

		claim.Object["status"] = content{"capacity": content{"storage": capacity}}
		if _, err := claims.UpdateStatus(fx.ctx, claim, metav1.UpdateOptions{}); err != nil {
			t.Fatal(err)
		}

		if reason, err := fx.whyNotGrown(fx.ctx, "disk", "20Gi"); err != nil || (reason == "") != hasGrown {
			t.Errorf("capacity %s: got %q and %v, want grown: %v", capacity, reason, err, hasGrown)
		}
	}
}
