package kubernetes

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apivalidation "k8s.io/apimachinery/pkg/api/validation"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	metavalidation "k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/selection"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/framedb/framedb/client/wire"
)

// maxOverrides limits a wire.KubernetesSpec, in bytes of JSON, because the deployment's
// status includes the specs of all clusters.
const maxOverrides = 8 << 10

// CheckSpec validates spec.Kubernetes without contacting the API server. It does not
// check that the named classes exist or that a node fits the pods.
//
// Errors: ErrInvalidArgument with the field.
func CheckSpec(spec *wire.ClusterSpec) error {
	k, path := &spec.Kubernetes, field.NewPath("kubernetes")
	if k.IsZero() {
		return nil
	}
	if b, _ := json.Marshal(k); len(b) > maxOverrides { // parseOverrides reports malformed JSON
		return invalid(path.String(), "it has %d bytes: at most %d are allowed", len(b), maxOverrides)
	}
	o, err := parseOverrides(k)
	if err != nil {
		return err
	}
	errs := slices.Concat(
		checkTolerations(o.tolerations, path.Child("tolerations")),
		checkAffinity(o.affinity, path.Child("node_affinity")),
		checkResources(&Design{Spec: *spec, overrides: o}, path.Child("resources")),
		checkObjectName(k.PriorityClass, path.Child("priority_class")),
		checkObjectName(k.StorageClass, path.Child("storage_class")),
		apivalidation.ValidateAnnotations(k.Annotations, path.Child("annotations")),
		checkLabels(k.Labels, path.Child("labels")),
	)
	if len(errs) > 0 {
		return invalid(errs[0].Field, "%s", errs[0].ErrorBody())
	}
	return nil
}

// checkObjectName checks that name is empty or a valid object name.
func checkObjectName(name string, path *field.Path) field.ErrorList {
	if problems := apivalidation.NameIsDNSSubdomain(name, false); name != "" && len(problems) > 0 {
		return field.ErrorList{field.Invalid(path, name, problems[0])}
	}
	return nil
}

func checkLabels(all map[string]string, path *field.Path) field.ErrorList {
	reserved := []string{appLabel, releaseLabel, roleLabel, ownerLabel, tagLabel,
		appsv1.ControllerRevisionHashLabelKey, appsv1.StatefulSetPodNameLabel, appsv1.PodIndexLabel}
	errs := metavalidation.ValidateLabels(all, path)
	for name := range all {
		if slices.Contains(reserved, name) || strings.HasPrefix(name, "framedb/") {
			errs = append(errs, field.Invalid(path, name, "FrameDB or Kubernetes sets this label: choose another name"))
		}
	}
	return errs
}

func checkTolerations(all []corev1.Toleration, list *field.Path) (errs field.ErrorList) {
	operators := []corev1.TolerationOperator{corev1.TolerationOpEqual, corev1.TolerationOpExists}
	effects := []corev1.TaintEffect{corev1.TaintEffectNoSchedule, corev1.TaintEffectPreferNoSchedule, corev1.TaintEffectNoExecute}
	for i, t := range all {
		switch path, exists := list.Index(i), t.Operator == corev1.TolerationOpExists; {
		case t.Operator != "" && !slices.Contains(operators, t.Operator):
			errs = append(errs, field.NotSupported(path.Child("operator"), t.Operator, operators))
		case t.Effect != "" && !slices.Contains(effects, t.Effect):
			errs = append(errs, field.NotSupported(path.Child("effect"), t.Effect, effects))
		case exists && t.Value != "":
			errs = append(errs, field.Invalid(path.Child("value"), t.Value, "omit it, or use the operator Equal"))
		case t.TolerationSeconds != nil && t.Effect != corev1.TaintEffectNoExecute:
			errs = append(errs, field.Invalid(path.Child("effect"), t.Effect, "tolerationSeconds needs the effect NoExecute"))
		case t.Key != "":
			errs = append(errs, metavalidation.ValidateLabels(map[string]string{t.Key: t.Value}, path)...)
		case !exists:
			errs = append(errs, field.Required(path.Child("key"), "name a taint, or use the operator Exists to tolerate all"))
		}
	}
	return errs
}

func checkAffinity(a *corev1.NodeAffinity, path *field.Path) (errs field.ErrorList) {
	if a == nil {
		return nil
	}
	if required := a.RequiredDuringSchedulingIgnoredDuringExecution; required != nil {
		path := path.Child("requiredDuringSchedulingIgnoredDuringExecution", "nodeSelectorTerms")
		if len(required.NodeSelectorTerms) == 0 {
			errs = append(errs, field.Required(path, "give at least one term"))
		}
		for i, term := range required.NodeSelectorTerms {
			errs = append(errs, checkTerm(term, path.Index(i))...)
		}
	}
	for i, term := range a.PreferredDuringSchedulingIgnoredDuringExecution {
		path := path.Child("preferredDuringSchedulingIgnoredDuringExecution").Index(i)
		if term.Weight < 1 || term.Weight > 100 {
			errs = append(errs, field.Invalid(path.Child("weight"), term.Weight, "give 1 to 100"))
		}
		errs = append(errs, checkTerm(term.Preference, path.Child("preference"))...)
	}
	return errs
}

func checkTerm(term corev1.NodeSelectorTerm, path *field.Path) (errs field.ErrorList) {
	operators := map[corev1.NodeSelectorOperator]selection.Operator{
		corev1.NodeSelectorOpIn: selection.In, corev1.NodeSelectorOpNotIn: selection.NotIn,
		corev1.NodeSelectorOpExists: selection.Exists, corev1.NodeSelectorOpDoesNotExist: selection.DoesNotExist,
		corev1.NodeSelectorOpGt: selection.GreaterThan, corev1.NodeSelectorOpLt: selection.LessThan,
	}
	if len(term.MatchExpressions)+len(term.MatchFields) == 0 {
		errs = append(errs, field.Required(path, "an empty term matches no node: give matchExpressions"))
	}
	for i, e := range term.MatchExpressions {
		path := path.Child("matchExpressions").Index(i)
		if op, known := operators[e.Operator]; !known {
			errs = append(errs, field.Invalid(path.Child("operator"), e.Operator, "give In, NotIn, Exists, DoesNotExist, Gt or Lt"))
		} else if _, err := labels.NewRequirement(e.Key, op, slices.Clone(e.Values)); err != nil {
			errs = append(errs, field.Invalid(path, field.OmitValueType{}, err.Error()))
		}
	}
	for i, e := range term.MatchFields {
		path, op := path.Child("matchFields").Index(i), operators[e.Operator]
		if e.Key != metav1.ObjectNameField || op != selection.In && op != selection.NotIn || len(e.Values) != 1 || e.Values[0] == "" {
			errs = append(errs, field.Invalid(path, field.OmitValueType{}, "give the key metadata.name, the operator In or NotIn, and one value"))
			continue
		}
		errs = append(errs, checkObjectName(e.Values[0], path)...)
	}
	return errs
}

// checkResources checks the overrides together with the defaults that remain.
func checkResources(d *Design, path *field.Path) (errs field.ErrorList) {
	known := []corev1.ResourceName{corev1.ResourceCPU, corev1.ResourceMemory, corev1.ResourceEphemeralStorage}
	r := d.redisResources()
	if limit, set := r.Limits[corev1.ResourceMemory]; set && limit.CmpInt64(d.Spec.MaxMemory+baseMemory) < 0 {
		errs = append(errs, field.Invalid(path.Child("limits", "memory"), limit.String(), fmt.Sprintf(
			"Redis needs max_memory (%d bytes) and at least 64Mi more: raise the limit or lower max_memory", d.Spec.MaxMemory)))
	}
	for kind, list := range map[string]corev1.ResourceList{"requests": r.Requests, "limits": r.Limits} {
		for name := range list {
			if !slices.Contains(known, name) {
				errs = append(errs, field.NotSupported(path.Child(kind), name, known))
			}
		}
	}
	for name, limit := range r.Limits {
		if request := r.Requests[name]; request.Cmp(limit) > 0 {
			errs = append(errs, field.Invalid(path.Child("requests", string(name)), request.String(),
				"it exceeds the limit of "+limit.String()+": set a lower request or a higher limit"))
		}
	}
	return errs
}
