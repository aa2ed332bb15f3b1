package kubernetes

import (
	"cmp"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"
	strictjson "sigs.k8s.io/json"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/tidbconf"
)

// CheckStorageSpec validates a change of a persistent instance from old to spec without
// contacting the API server. old is nil for a new instance. driver names the deployment's
// driver: any other than this one accepts no settings for pods.
//
// Errors: ErrInvalidArgument with the field.
func CheckStorageSpec(driver string, old, spec *wire.StorageSpec) error {
	if spec.Bodies != nil && spec.Bodies.Engine != "" && (spec.External != nil || driver != "kubernetes") {
		return invalid("bodies.engine", "there is no choice, because the database is external or the deployment is not on Kubernetes: omit this field")
	}
	if spec.InAgentPod() || (spec.Layout().HasCopies && driver == "kubernetes") {
		if !spec.Kubernetes.IsZero() {
			return invalid("kubernetes", "it has no pods, because its database runs in an agent's pod: omit this field")
		}
		return nil
	}
	if spec.External != nil || driver != "kubernetes" {
		if !spec.Kubernetes.IsZero() {
			return invalid("kubernetes", "this instance has no pods, because it is external or the deployment is not on Kubernetes: omit this field")
		}
		return nil
	}
	if spec.NodeTag == "" && spec.Layout().IsBucket() {
		return invalid("node_tag", "a bucket on TiDB needs a tag for its pods: label nodes with framedb=TAG, and give that tag")
	}
	if _, err := parseStoragePods(&spec.Kubernetes); err != nil || old == nil {
		return err
	}
	// PD never releases a store while fewer would remain than it wants copies of a region.
	if want, n := regionCopies(spec), spec.Replicas.TiKV; n < old.Replicas.TiKV && n < want {
		return invalid("replicas.tikv", "PD keeps %d copies of the data, so it would never release a TiKV server if only %d remained: "+
			"keep at least %d, or lower %s in parameters.pd", want, n, min(want, old.Replicas.TiKV), regionCopiesName)
	}
	return nil
}

const (
	regionCopiesName    = "replication.max-replicas"
	defaultRegionCopies = 3
)

// regionCopies returns the number of TiKV servers on which PD keeps each region.
func regionCopies(spec *wire.StorageSpec) int {
	pd, _ := tidbconf.Parse("pd", spec.Parameters.PD, nil) // Objects reports invalid parameters
	if n, err := strconv.Atoi(pd[regionCopiesName]); err == nil {
		return n
	}
	return defaultRegionCopies
}

// storagePods is a parsed wire.StoragePods. The zero value changes no object.
type storagePods struct {
	tolerations []any
	resources   map[kind]*serverResources
}

// serverResources has the form of TiDB Operator, which uses each value as request and limit.
type serverResources struct {
	CPU    *quantity `json:"cpu"`
	Memory *quantity `json:"memory"`
}

func parseStoragePods(spec *wire.StoragePods) (p storagePods, err error) {
	if n := len(spec.Tolerations) + len(spec.Resources); n > maxOverrides {
		return p, invalid("kubernetes", "it has %d bytes: at most %d are allowed", n, maxOverrides)
	}
	var tolerations []corev1.Toleration
	var resources struct {
		PD   *serverResources `json:"pd"`
		TiKV *serverResources `json:"tikv"`
		TiDB *serverResources `json:"tidb"`
	}
	if err := cmp.Or(
		decodeField("tolerations", spec.Tolerations, &tolerations, "see kubectl explain pod.spec.tolerations"),
		decodeField("resources", spec.Resources, &resources, `give cpu and memory for pd, tikv or tidb, such as {"tikv": {"cpu": 4, "memory": "16Gi"}}`),
	); err != nil {
		return p, err
	}
	if errs := checkTolerations(tolerations, field.NewPath("kubernetes", "tolerations")); len(errs) > 0 {
		return p, invalid(errs[0].Field, "%s", errs[0].ErrorBody())
	}
	p.resources = map[kind]*serverResources{kindPD: resources.PD, kindTiKV: resources.TiKV, kindTiDB: resources.TiDB}
	if len(tolerations) > 0 {
		err = strictjson.UnmarshalCaseSensitivePreserveInts(spec.Tolerations, &p.tolerations)
	}
	return p, err
}

// addTo sets the fields of a group's template and of its pod's overlay.
func (p *storagePods) addTo(k kind, template, pod content) {
	if p.tolerations != nil {
		pod["tolerations"] = p.tolerations
	}
	r := p.resources[k]
	if r == nil {
		return
	}
	resources := content{}
	for name, q := range map[string]*quantity{"cpu": r.CPU, "memory": r.Memory} {
		if q != nil {
			resources[name] = q.String()
		}
	}
	template["resources"] = resources
}
