package kubernetes

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
)

// Remove implements deploy.Driver. It returns when no pod is left. It deletes the
// StatefulSet first, which would otherwise recreate the pods. It leaves foreign objects.
func (d *Driver) Remove(ctx context.Context, name wire.ClusterName) error {
	unlock, err := d.lock(ctx, name)
	if err != nil {
		return err
	}
	defer unlock()

	existing, err := d.inventoryOf(ctx, name)
	if err != nil {
		return err
	}
	if err := existing.deleteExcept(ctx, nil); err != nil {
		return err
	}
	if !existing.hasForeignSet() {
		if err := d.pollUntil(ctx, func(ctx context.Context) (bool, error) { return d.isGone(ctx, name) }); err != nil {
			return err
		}
	}
	d.forget(name)
	return nil
}

// isGone reports whether the cluster's pods and volumes are gone. Once no pod is left, it
// deletes the volumes.
func (d *Driver) isGone(ctx context.Context, name wire.ClusterName) (bool, error) {
	pods, err := d.cfg.Client.Pods(d.cfg.Namespace).List(ctx, ofCluster(name))
	if err != nil {
		return false, apiError("list the pods of cluster "+string(name), err)
	}
	left := 0
	for _, p := range pods.Items {
		if cluster, _, ok := wire.FrameDBID(p.Name).SplitMember(); ok && cluster == name {
			left++
		}
	}
	if left > 0 {
		return false, nil
	}
	claims, err := d.claimsOf(ctx, name)
	if err != nil {
		return false, err
	}
	for _, c := range claims {
		if err := d.deleteClaim(ctx, c); err != nil {
			return false, err
		}
	}
	return len(claims) == 0, nil
}

// Restart implements deploy.Driver. It returns once the pod's deletion is requested.
// Kubernetes recreates the pod, and the next Apply assigns its role.
func (d *Driver) Restart(ctx context.Context, id wire.FrameDBID) error {
	name, ordinal, ok := id.SplitMember()
	if !ok {
		return wire.InField("framedb_id", wire.Errorf(wire.CodeInvalidArgument, "%q is not the ID of a member", id))
	}
	unlock, err := d.lock(ctx, name)
	if err != nil {
		return err
	}
	defer unlock()
	s, err := d.readAPI(ctx, name)
	if err != nil {
		return err
	}
	pods := podsOf(name, &s)
	peer, err := d.peerOf(ctx, d.cacheOf(name), name, &s, pods)
	if err != nil {
		return err
	}
	members := d.queryServers(ctx, name, peer, pods)
	if err := mayRestart(id, ordinal, members, func(i int) wire.Endpoint { return d.cfg.redis(name, i) }); err != nil {
		return err
	}
	// Writes to a former master are lost, so it restarts without waiting for the other pods.
	takesWrites := slices.ContainsFunc(members, func(m memberState) bool {
		return m.ordinal == ordinal && m.master == d.cfg.redis(name, ordinal)
	})
	for _, p := range s.pods {
		if p.Name != string(id) {
			continue
		}
		if other := slices.IndexFunc(s.pods, isUnready); other >= 0 && isReady(p) && !takesWrites {
			return wire.Errorf(wire.CodeUnavailable, "%s is not restarted before the pod %s is ready", id, s.pods[other].Name)
		}
		err := d.cfg.Client.Pods(d.cfg.Namespace).Delete(ctx, p.Name, metav1.DeleteOptions{
			Preconditions: &metav1.Preconditions{UID: &p.UID},
		})
		if err != nil && !apierrors.IsNotFound(err) {
			return apiError("restart "+string(id), err)
		}
	}
	return nil
}

// isReady reports whether Services and the disruption budget count a pod.
// A member becomes ready some seconds after it has synced.
func isReady(p *corev1.Pod) bool {
	return slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
	})
}

func isUnready(p *corev1.Pod) bool { return !isReady(p) }

// mayRestart allows a restart only for a replica whose master is running.
func mayRestart(id wire.FrameDBID, ordinal int, members []memberState, at func(int) wire.Endpoint) error {
	var claims []deploy.Claim
	found := false
	for _, m := range members {
		found = found || m.ordinal == ordinal
		if m.sentinel == serverActive {
			claims = append(claims, m.claim)
		}
	}
	newest, agreed := deploy.NewestMaster(claims)
	switch {
	case !found:
		return wire.Errorf(wire.CodeNotFound, "there is no member %s", id)
	case !agreed:
		return wire.Errorf(wire.CodeUnavailable, "%s is not restarted: the Sentinels name no master", id)
	case newest.Master == at(ordinal):
		return wire.Errorf(wire.CodeConflict, "%s is not restarted: it is the master, make another one master first", id)
	}
	for _, m := range members {
		if m.redis == serverActive && at(m.ordinal) == newest.Master {
			return nil
		}
	}
	return wire.Errorf(wire.CodeUnavailable, "%s is not restarted: the master %s does not run", id, address(newest.Master))
}
