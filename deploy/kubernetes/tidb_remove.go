package kubernetes

import (
	"context"
	"fmt"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/framedb/framedb/client/wire"
)

// The operator stops servers one at a time. removeTimeout limits how long RemoveStorage
// waits for deleted objects to disappear.
const (
	removeTimeout      = 30 * time.Second
	removePollInterval = time.Second
)

// RemoveStorage implements deploy.StorageDriver. It deletes the Cluster first, so that the
// operator stops TiKV without moving its data. It never deletes objects that FrameDB did
// not create.
//
// Errors include ErrUnavailable if the operator has not finished; the caller should retry.
func (t *TiDB) RemoveStorage(ctx context.Context, id wire.FrameDBID) error {
	k, unlock, err := t.lock(ctx, id)
	if err != nil {
		return err
	}
	defer unlock()
	s, _, err := t.readAPI(ctx, id)
	if err != nil {
		return err
	}
	if err := t.end(ctx, id, &s, kindCluster, kindTiDB, kindTiKV, kindPD); err != nil {
		return err
	}
	k.budgets = nil
	if err := t.replaceBudgets(ctx, id, nil); err != nil {
		return err
	}
	if err := t.removeVolumes(ctx, id); err != nil {
		return err
	}
	if err := t.end(ctx, id, &s, kindService, kindConfigMap, kindSecret); err != nil {
		return err
	}
	k.tag, k.applied, k.versions, k.growsTo, k.pdPending = "", "", nil, "", nil
	return nil
}

// end deletes the objects in s that have the given kinds, and waits until they are gone.
func (t *TiDB) end(ctx context.Context, id wire.FrameDBID, s *tidbView, kinds ...kind) error {
	for _, k := range kinds {
		if o := s.objects[k]; o != nil && o.GetDeletionTimestamp() == nil {
			if err := t.delete(ctx, id, k, o.GetUID()); err != nil {
				return err
			}
		}
	}
	return t.awaitGone(ctx, id, s, kinds)
}

func (t *TiDB) delete(ctx context.Context, id wire.FrameDBID, k kind, uid types.UID) error {
	background := metav1.DeletePropagationBackground
	err := t.cfg.Dynamic.Resource(k.resource()).Namespace(t.cfg.Namespace).Delete(ctx, string(id), metav1.DeleteOptions{
		PropagationPolicy: &background, Preconditions: &metav1.Preconditions{UID: &uid},
	})
	if err != nil && !apierrors.IsNotFound(err) {
		return apiError(fmt.Sprintf("remove the %s of persistent instance %s", k, id), err)
	}
	return nil
}

// awaitGone waits until the objects are gone.
func (t *TiDB) awaitGone(ctx context.Context, id wire.FrameDBID, s *tidbView, kinds []kind) error {
	waitLimit := time.NewTimer(t.waitLimit)
	defer waitLimit.Stop()
	for _, k := range kinds {
		for s.objects[k] != nil {
			o, err := t.cfg.Dynamic.Resource(k.resource()).Namespace(t.cfg.Namespace).Get(ctx, string(id), metav1.GetOptions{})
			if apierrors.IsNotFound(err) || err == nil && !isManaged(o, id) {
				break
			}
			if err != nil {
				return apiError(fmt.Sprintf("check whether the %s of persistent instance %s is gone", k, id), err)
			}
			select {
			case <-time.After(removePollInterval):
			case <-waitLimit.C:
				return wire.Errorf(wire.CodeUnavailable, "its %s is not gone yet: check that TiDB Operator is running, which stops its servers", k)
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	}
	return nil
}

// removeVolumes deletes the volumes that the operator has left, if any.
func (t *TiDB) removeVolumes(ctx context.Context, id wire.FrameDBID) error {
	claims := t.cfg.Dynamic.Resource(claimResource).Namespace(t.cfg.Namespace)
	list, err := claims.List(ctx, metav1.ListOptions{LabelSelector: storageLabel + "=" + string(id)})
	if err != nil {
		return apiError("list the volumes of persistent instance "+string(id), err)
	}
	for i := range list.Items {
		name := list.Items[i].GetName()
		if err := claims.Delete(ctx, name, metav1.DeleteOptions{}); err != nil && !apierrors.IsNotFound(err) {
			return apiError("delete the volume "+name, err)
		}
	}
	return nil
}
