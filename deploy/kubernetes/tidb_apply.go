package kubernetes

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
)

// ApplyStorage implements deploy.StorageDriver. It applies the objects if they have
// changed, and sets the password and PD's parameters if TiDB responds. It never recreates
// deleted data, because an empty database would go unnoticed.
func (t *TiDB) ApplyStorage(ctx context.Context, id wire.FrameDBID, spec wire.StorageSpec, password deploy.StoragePassword) error {
	if err := spec.Validate(); err != nil {
		return err
	}
	if spec.External != nil {
		return invalid("external", "this driver does not deploy external servers")
	}
	k, unlock, err := t.lock(ctx, id)
	if err != nil {
		return err
	}
	defer unlock()
	if err := checkName(id); err != nil {
		return err
	}
	if err := t.operator.check(ctx); err != nil {
		return err
	}
	t.watchTag(k, spec.NodeTag)
	design := TiDBDesign{
		Layout: t.cfg.TiDBLayout, ID: id, Spec: spec, Password: cmp.Or(password.Password, t.cfg.Password),
	}
	s, err := t.reconcile(ctx, k, &design)
	if err != nil {
		return err
	}
	if err := t.applyBudgets(ctx, k, &design); err != nil {
		return err
	}
	settings := storedByPD(&spec)
	if k.pdPending = nil; len(settings) > 0 {
		k.pdPending = errPDWaits
	}
	if number(s.objects[kindTiDB], "status", "readyReplicas") == 0 {
		return nil // a later call sets the password and PD's parameters
	}
	if err := t.setPassword(ctx, id, password); err != nil || len(settings) == 0 {
		return err
	}
	return t.configurePD(ctx, k, &design, settings)
}

// reconcile applies the objects if anything differs, and returns their previous state.
func (t *TiDB) reconcile(ctx context.Context, k *tidbCache, design *TiDBDesign) (tidbView, error) {
	if s, ok := t.watched(k, design.ID); ok && len(s.objects) == len(tidbKinds) && s.missing == "" {
		_, print, err := design.build(&s)
		if err != nil || print == k.applied {
			return s, err
		}
	}
	s, foreign, err := t.readAPI(ctx, design.ID)
	if err != nil {
		return s, err
	}
	if err := s.mayApply(design, foreign); err != nil {
		return s, err
	}
	grows, err := t.checkSize(ctx, design, s.objects[kindTiKV])
	if err != nil {
		return s, err
	}
	objects, print, err := design.build(&s)
	if err != nil {
		return s, err
	}
	if err := t.tryOnPD(ctx, &s, design); err != nil {
		return s, err
	}
	k.applied = ""
	versions, err := t.applyAll(ctx, &s, objects)
	if err != nil {
		return s, t.storageError("apply persistent instance "+string(design.ID), err)
	}
	k.applied, k.versions, k.growsTo = print, versions, ""
	if grows {
		k.growsTo = design.Spec.StorageSize
	}
	return s, nil
}

// build builds the objects for the observed versions, and their fingerprint.
func (d *TiDBDesign) build(s *tidbView) (objects []*unstructured.Unstructured, print string, err error) {
	d.Versions = map[kind]string{}
	for _, k := range groupKinds {
		d.Versions[k] = text(s.objects[k], "spec", "template", "spec", "version")
	}

	// limitOpenFiles sets two parameters. A single one is the user's.
	tikv := s.objects[kindTiKV]
	d.keepsOpenFiles = tikv != nil && strings.Count(text(tikv, "spec", "template", "spec", "config"), openFilesName) < 2

	// Existing data keeps its identity, whoever applies a spec to it.
	if cluster := s.objects[kindCluster]; cluster != nil {
		d.bucket = cluster.GetAnnotations()[bucketAnnotation]
	} else if d.Spec.Bodies != nil {
		d.bucket = d.Spec.Bodies.Identity
	}

	if objects, err = d.Objects(); err != nil {
		return nil, "", err
	}
	b, err := json.Marshal(objects)
	if err != nil {
		return nil, "", fmt.Errorf("write the objects: %w", err)
	}
	sum := sha256.Sum256(b)
	return objects, hex.EncodeToString(sum[:]), nil
}

// mayApply refuses to take over foreign objects or to hide a loss of data.
func (v *tidbView) mayApply(d *TiDBDesign, foreign []kind) error {
	if len(foreign) > 0 {
		return wire.InField("framedb_id", wire.Errorf(wire.CodeConflict,
			"there is a %s %s in namespace %s that FrameDB did not create: choose another ID", foreign[0], d.ID, d.Layout.Namespace))
	}
	for _, k := range tidbKinds {
		if o := v.objects[k]; o != nil && o.GetDeletionTimestamp() != nil {
			return wire.Errorf(wire.CodeUnavailable, "its %s is being deleted by somebody else, and its data with it", k)
		}
	}
	if v.objects[kindService] != nil { // all objects existed once
		for _, k := range []kind{kindCluster, kindPD, kindTiKV} {
			if v.objects[k] == nil {
				return wire.Errorf(wire.CodeUnavailable,
					"its data is gone: somebody has deleted its %s; remove the instance and create it again, from a backup if there is one", k)
			}
		}
	}
	return nil
}

// applyAll applies the objects in order. It forces the fields that FrameDB manages and
// leaves all others unchanged. The API server rejects an object that was replaced in the
// meantime.
func (t *TiDB) applyAll(ctx context.Context, s *tidbView, objects []*unstructured.Unstructured) (map[kind]objectVersion, error) {
	versions := map[kind]objectVersion{}
	for i, k := range tidbKinds {
		o := objects[i].DeepCopy()
		if old := s.objects[k]; old != nil {
			o.SetUID(old.GetUID())
		}
		got, err := t.cfg.Dynamic.Resource(k.resource()).Namespace(t.cfg.Namespace).Apply(ctx, o.GetName(), o,
			metav1.ApplyOptions{FieldManager: manager, Force: true})
		if err != nil {
			return nil, fmt.Errorf("%s: %w", k, err)
		}
		versions[k] = versionOf(got)
	}
	return versions, nil
}

// storageError converts a failed request to a wire error.
func (t *TiDB) storageError(op string, err error) error {
	var status apierrors.APIStatus
	switch {
	case !apierrors.IsNotFound(err):
		return apiError(op, err)
	case errors.As(err, &status) && status.Status().Details != nil && status.Status().Details.Kind == "namespaces":
		return wire.Errorf(wire.CodeUnavailable, "%s: namespace %s does not exist: run kubectl create namespace %[2]s", op, t.cfg.Namespace)
	}
	t.operator.forget() // its CRDs were removed
	return apiError(op, err)
}
