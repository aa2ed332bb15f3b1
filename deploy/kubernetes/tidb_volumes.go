package kubernetes

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/tidbconf"
)

// serverVolume is the name of the volume of PD and of TiKV.
const serverVolume = "data"

// fitToVolume sets what the parameters leave open. TiKV's defaults assume a large disk: its
// two logs alone would fill a volume of the default size.
func fitToVolume(tikv tidbconf.Settings, volume string) {
	size, err := resource.ParseQuantity(volume)
	if err != nil {
		return
	}
	setDefault := func(name string, value any) {
		if _, given := tikv[name]; !given {
			tikv.Set(name, value)
		}
	}

	// Otherwise TiKV reports the node's whole disk if its volume is a directory of that.
	setDefault("raftstore.capacity", fmt.Sprintf("%dMiB", size.Value()>>20))

	for _, limit := range []struct {
		name string
		// The limit is the volume divided by share, from floor up to TiKV's default.
		share, floor, byDefault int64
	}{
		{"storage.reserve-space", 10, 0, 5 << 30},
		{"raft-engine.purge-threshold", 20, 128 << 20, 10 << 30}, // TiKV refuses less than one file of its log
		{"rocksdb.max-total-wal-size", 20, 128 << 20, 4 << 30},
	} {
		if size.CmpInt64(limit.share*limit.byDefault) < 0 {
			setDefault(limit.name, fmt.Sprintf("%dMiB", max(size.Value()/limit.share, limit.floor)>>20))
		}
	}
	if size.CmpInt64(smallVolume) < 0 {
		// By default, deleted versions go only when further writes cause a compaction. A small
		// volume is full before that, and a full one gets no writes.
		setDefault("gc.enable-compaction-filter", false)
		hours := make([]string, 24)
		for h := range hours {
			hours[h] = fmt.Sprintf("%02d:00", h)
		}
		setDefault("raftstore.periodic-full-compact-start-times", hours)
	}
}

// smallVolume is the size below which TiKV compacts all its data whenever it is idle.
const smallVolume = 50 << 30

// volumeSize is the size that a group wants for its volumes, empty if it has none.
func volumeSize(o *unstructured.Unstructured) string {
	if o == nil {
		return ""
	}
	all, _, _ := unstructured.NestedSlice(o.Object, "spec", "template", "spec", "volumes")
	for _, v := range all {
		if v, ok := v.(content); ok && v["name"] == serverVolume {
			return fmt.Sprint(v["storage"])
		}
	}
	return ""
}

// claimSize has the size that a claim asks for, and that of its volume, which is empty until it is bound.
type claimSize struct{ request, capacity string }

func (s claimSize) isBelow(size string) bool {
	return smaller(s.request, size) || smaller(s.capacity, size)
}

// claimedSizes returns the size of each of TiKV's claims, by name.
func (t *TiDB) claimedSizes(ctx context.Context, id wire.FrameDBID) (map[string]claimSize, error) {
	selected := labels.Set{storageLabel: string(id), operatorsComponent: kindTiKV.component(), operatorsVolume: serverVolume}
	list, err := t.cfg.Dynamic.Resource(claimResource).Namespace(t.cfg.Namespace).List(ctx, metav1.ListOptions{LabelSelector: selected.String()})
	if err != nil {
		return nil, apiError("list the volumes of persistent instance "+string(id), err)
	}
	sizes := map[string]claimSize{}
	for i := range list.Items {
		if claim := &list.Items[i]; claim.GetDeletionTimestamp() == nil {
			sizes[claim.GetName()] = claimSize{text(claim, "spec", "resources", "requests", "storage"), text(claim, "status", "capacity", "storage")}
		}
	}
	return sizes, nil
}

// checkSize refuses a size that the volumes of an existing group cannot get, and reports
// whether they have to grow.
func (t *TiDB) checkSize(ctx context.Context, d *TiDBDesign, group *unstructured.Unstructured) (grows bool, err error) {
	if group == nil {
		return false, nil
	}
	wanted, current := d.Spec.StorageSize, volumeSize(group)
	sizes, err := t.claimedSizes(ctx, d.ID)
	if err != nil {
		return false, err
	}
	all := slices.SortedFunc(maps.Values(sizes), func(a, b claimSize) int { return strings.Compare(a.request, b.request) })
	if len(all) == 0 { // the operator may be creating the claims
		all = []claimSize{{request: current}}
	}
	for _, size := range all {
		if smaller(wanted, size.request) {
			return false, invalid("storage_size", "volumes cannot shrink: their size is %s", size.request)
		}
		grows = grows || size.isBelow(wanted)
	}
	if grows && smaller(current, wanted) {
		return true, t.checkGrowth(ctx, slices.Sorted(maps.Keys(sizes)), current, wanted)
	}
	return grows, nil
}

// checkGrowth asks the API server in a dry run whether the claims can grow. It must come before
// the change of the group: the operator replaces no pod while it fails to enlarge a claim, and
// its admission policy refuses to lower the group's size again.
func (t *TiDB) checkGrowth(ctx context.Context, claims []string, from, to string) error {
	patch := fmt.Appendf(nil, `{"spec": {"resources": {"requests": {"storage": %q}}}}`, to)
	for _, name := range claims {
		_, err := t.cfg.Dynamic.Resource(claimResource).Namespace(t.cfg.Namespace).Patch(ctx, name, types.MergePatchType, patch,
			metav1.PatchOptions{DryRun: []string{metav1.DryRunAll}})
		switch {
		case apierrors.IsForbidden(err), apierrors.IsInvalid(err):
			reason, _, _ := strings.Cut(err.Error(), "\n") // a comparison of both versions may follow
			return invalid("storage_size", "volumes cannot grow to %s: %s; allow that, or set the size back to %s and add TiKV servers instead", to, reason, from)
		case err != nil:
			return apiError("check whether the volume "+name+" can grow", err)
		}
	}
	return nil
}

// whyNotGrown returns "" once all of TiKV's claims have the wanted size.
func (t *TiDB) whyNotGrown(ctx context.Context, id wire.FrameDBID, wanted string) (string, error) {
	sizes, err := t.claimedSizes(ctx, id)
	for _, size := range sizes {
		if size.isBelow(wanted) {
			return fmt.Sprintf("its TiKV volumes have not grown to %s yet: if that lasts, check that their storage class has allowVolumeExpansion, "+
				"without which TiDB Operator replaces no lost TiKV pod", wanted), nil
		}
	}
	return "", err
}

// smaller reports whether a and b are valid sizes and a is less than b.
func smaller(a, b string) bool {
	x, errX := resource.ParseQuantity(a)
	y, errY := resource.ParseQuantity(b)
	return errX == nil && errY == nil && x.Cmp(y) < 0
}
