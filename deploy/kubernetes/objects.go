package kubernetes

import (
	"encoding/json"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/newest"
)

// Design holds all inputs from which a cluster's objects are built.
type Design struct {
	Layout    Layout
	Name      wire.ClusterName
	Spec      wire.ClusterSpec
	Passwords Passwords
	// Members is the number of pods. It exceeds Spec.Replicas while a surplus member cannot be
	// removed yet.
	Members int
	// Kept holds the immutable fields of the existing StatefulSet.
	Kept Kept
	// overrides is parsed from Spec.Kubernetes.
	overrides  overrides
	bundle     bundle
	scheduling scheduling
	record     newest.Record
}

// Kept holds the immutable fields of a StatefulSet. It is zero if none exists yet.
type Kept struct {
	Selector map[string]string
	// Ordered is true if its pods start one after the other.
	Ordered bool
}

// Objects holds the Kubernetes objects of a cluster.
type Objects struct {
	Secret    *corev1.Secret
	ConfigMap *corev1.ConfigMap
	Services  []*corev1.Service
	Budget    *policyv1.PodDisruptionBudget // nil if it would block a drain forever
	Set       *appsv1.StatefulSet
}

// All returns the objects in the order in which they are applied.
func (o *Objects) All() []Object {
	all := []Object{o.Secret, o.ConfigMap}
	for _, s := range o.Services {
		all = append(all, s)
	}
	if o.Budget != nil {
		all = append(all, o.Budget)
	}
	return append(all, o.Set)
}

// Objects builds the objects. It is a pure function of the design.
func (d *Design) Objects() Objects {
	return Objects{
		Secret: d.secret(), ConfigMap: d.configMap(), Services: d.services(), Budget: d.budget(), Set: d.set(),
	}
}

func (d *Design) labels() map[string]string {
	return mergeLabels(d.Spec.Kubernetes.Labels, objectLabels(d.Name, d.Spec.NodeTag))
}

// selector returns the existing StatefulSet's selector, or the default one.
func (d *Design) selector() map[string]string {
	if d.Kept.Selector != nil {
		return d.Kept.Selector
	}
	return selector(d.Name)
}

func typeMeta(version schema.GroupVersion, name string) metav1.TypeMeta {
	return metav1.TypeMeta{APIVersion: version.String(), Kind: name}
}

func (d *Design) meta(name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Name: name, Namespace: d.Layout.Namespace, Labels: d.labels()}
}

func (d *Design) secret() *corev1.Secret {
	p := d.Passwords
	// The API server does not return StringData, so outside changes to it would go unnoticed.
	secret := &corev1.Secret{
		TypeMeta: typeMeta(corev1.SchemeGroupVersion, "Secret"), ObjectMeta: d.meta(serviceName(d.Name)),
		Type: corev1.SecretTypeOpaque,
		Data: map[string][]byte{
			passwordKey:     []byte(p.Deployment),
			peerKey:         []byte(p.Peer),
			redisAuthKey:    []byte(redisAuth(p)),
			sentinelAuthKey: []byte(sentinelAuth(p)),
			monitorAuthKey:  []byte(monitorAuth(p)),
		},
	}
	if d.bundle.pem != nil {
		secret.Data[d.bundle.key()] = d.bundle.pem
	}
	return secret
}

func (d *Design) configMap() *corev1.ConfigMap {
	id := sentinelID(d.Layout.Namespace, d.Name)
	return &corev1.ConfigMap{
		TypeMeta: typeMeta(corev1.SchemeGroupVersion, "ConfigMap"), ObjectMeta: d.meta(serviceName(d.Name)),
		Data: map[string]string{
			redisConfKey:     redisConf(&d.Spec, d.bundle) + d.holdConf(),
			sentinelConfKey:  sentinelConf(d.bundle),
			startSentinelKey: startSentinel(id, d.Layout.podDomain(d.Name)),
			readyKey:         ready(),
			preStopKey:       preStop(),
		},
	}
}

// services returns the Services. The headless Service gives each pod a DNS name as soon as
// the pod has an address. The master Service selects by masterLabel and ignores readiness,
// which lags by a probe period. The other Services select the ready pods.
func (d *Design) services() []*corev1.Service {
	redis := []corev1.ServicePort{port("redis", redisPort), port("redis-sentinel", sentinelPort)}
	headless := d.service(headlessName(d.Name), redis...)
	headless.Spec.ClusterIP, headless.Spec.PublishNotReadyAddresses = corev1.ClusterIPNone, true
	master := d.service(masterName(d.Name), redis...)
	master.Spec.Selector, master.Spec.PublishNotReadyAddresses = mergeLabels(d.selector(), map[string]string{masterLabel: isMaster}), true
	all := []*corev1.Service{headless, d.service(serviceName(d.Name), redis...), master}
	if d.Spec.EnableMetrics {
		all = append(all, d.service(metricsName(d.Name), port("metrics", metricsPort)))
	}
	return all
}

func (d *Design) service(name string, ports ...corev1.ServicePort) *corev1.Service {
	return &corev1.Service{
		TypeMeta: typeMeta(corev1.SchemeGroupVersion, "Service"), ObjectMeta: d.meta(name),
		Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeClusterIP, Selector: d.selector(), Ports: ports},
	}
}

func port(name string, number int32) corev1.ServicePort {
	return corev1.ServicePort{
		Name: name, Port: number, Protocol: corev1.ProtocolTCP,
		TargetPort: intstr.FromInt32(number), // adopted containers use other port names
	}
}

// budget allows one eviction at a time, and none while a member is still syncing. A cluster that names
// its node has none: its first evicted member could start nowhere, so the node's drain would never end.
// scheduling has the other cases.
func (d *Design) budget() *policyv1.PodDisruptionBudget {
	if d.Spec.Node != "" || d.scheduling.unbudgeted {
		return nil
	}

	return &policyv1.PodDisruptionBudget{
		TypeMeta: typeMeta(policyv1.SchemeGroupVersion, "PodDisruptionBudget"), ObjectMeta: d.meta(setName(d.Name)),
		Spec: policyv1.PodDisruptionBudgetSpec{
			MaxUnavailable: new(intstr.FromInt32(1)),
			Selector:       &metav1.LabelSelector{MatchLabels: d.selector()},
		},
	}
}

// specJSON encodes the spec for the annotation that List reads.
func specJSON(spec wire.ClusterSpec) string {
	b, err := json.Marshal(spec)
	if err != nil {
		panic(err) // Apply has parsed the raw JSON in it
	}
	return string(b)
}
