package kubernetes

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/framedb/framedb/client/wire"
)

// claimPrefix precedes a pod's name in the name of its claim.
const claimPrefix = dataVolume + "-"

// claimsOf returns the claims of a cluster's members by ordinal.
func (d *Driver) claimsOf(ctx context.Context, name wire.ClusterName) (map[int]*corev1.PersistentVolumeClaim, error) {
	list, err := d.cfg.Client.Claims(d.cfg.Namespace).List(ctx, ofCluster(name))
	if err != nil {
		return nil, apiError("list the volumes of cluster "+string(name), err)
	}

	claims := map[int]*corev1.PersistentVolumeClaim{}
	for i, c := range list.Items {
		member, hasPrefix := strings.CutPrefix(c.Name, claimPrefix)
		cluster, ordinal, isMember := wire.FrameDBID(member).SplitMember()
		if hasPrefix && isMember && cluster == name {
			claims[ordinal] = &list.Items[i]
		}
	}
	return claims, nil
}

// ReleaseVolumes deletes the claims that no member uses any more, because the cluster has shrunk or its
// backup is off. Call it only while the cluster is ready. Once none is left, it sends no request until Apply changes something.
//
// Errors: ErrUnavailable, ctx.Err().
func (d *Driver) ReleaseVolumes(ctx context.Context, name wire.ClusterName) error {
	unlock, err := d.lock(ctx, name)
	if err != nil {
		return err
	}
	defer unlock()

	k := d.cacheOf(name)
	if k.applied == "" || k.claimsReleased {
		return nil
	}
	claims, err := d.claimsOf(ctx, name)
	if err != nil {
		return err
	}
	s, err := d.readAPI(ctx, name)
	if err != nil || s.set == nil {
		return err
	}

	var unused []*corev1.PersistentVolumeClaim
	for ordinal, c := range claims {
		if len(s.set.Spec.VolumeClaimTemplates) > 0 && ordinal < replicasOf(s.set) {
			continue
		}
		if slices.ContainsFunc(s.pods, func(p *corev1.Pod) bool { return claimOf(p) == c.Name }) {
			return nil // the change has not ended
		}
		unused = append(unused, c)
	}

	for _, c := range unused {
		d.log.Info("deleting a volume that no member uses", "claim", c.Name)
		if err := d.deleteClaim(ctx, c); err != nil {
			return err
		}
	}
	k.claimsReleased = true
	return nil
}

func (d *Driver) deleteClaim(ctx context.Context, c *corev1.PersistentVolumeClaim) error {
	err := d.cfg.Client.Claims(d.cfg.Namespace).Delete(ctx, c.Name, *metav1.NewPreconditionDeleteOptions(string(c.UID)))
	if err != nil && !apierrors.IsNotFound(err) {
		return apiError("delete the volume "+c.Name, err)
	}
	return nil
}

// growClaims asks for the design's size on the bound claims that are smaller. If their class does not allow
// that, the size applies only to new claims.
func (d *Driver) growClaims(ctx context.Context, k *clusterCache, design *Design) error {
	if !design.Spec.Backup || k.claimsGrown {
		return nil
	}
	claims, err := d.claimsOf(ctx, design.Name)
	if err != nil {
		return err
	}

	size := design.claim().Spec.Resources.Requests[corev1.ResourceStorage]
	patch := fmt.Appendf(nil, `{"spec":{"resources":{"requests":{"storage":%q}}}}`, size.String())
	for _, c := range claims {
		if c.Status.Phase != corev1.ClaimBound || c.Spec.Resources.Requests.Storage().Cmp(size) >= 0 {
			continue
		}

		_, err := d.cfg.Client.Claims(d.cfg.Namespace).Patch(ctx, c.Name, types.MergePatchType, patch, metav1.PatchOptions{FieldManager: manager})
		if apierrors.IsForbidden(err) || apierrors.IsInvalid(err) {
			d.log.Warn("a volume cannot grow, and keeps its size", "claim", c.Name, "err", err)
		} else if err != nil {
			return apiError("grow the volume "+c.Name, err)
		}
	}
	k.claimsGrown = true
	return nil
}

// claimOf returns the name of the claim that holds a pod's data, or "".
func claimOf(p *corev1.Pod) string {
	i := slices.IndexFunc(p.Spec.Volumes, isDataVolume)
	if i < 0 || p.Spec.Volumes[i].PersistentVolumeClaim == nil {
		return ""
	}
	return p.Spec.Volumes[i].PersistentVolumeClaim.ClaimName
}

func isDataVolume(v corev1.Volume) bool { return v.Name == dataVolume }
