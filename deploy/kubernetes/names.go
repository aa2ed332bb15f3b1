package kubernetes

import (
	"maps"
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// Ports of every member and of its Services.
const (
	redisPort    = 6379
	sentinelPort = 26379
	metricsPort  = 9121
)

// manager is the field manager for server-side apply. Fields of other managers are left
// unchanged.
const manager = "framedb"

// Labels and annotations. The labels release, app and role also match objects that the
// first FrameDB created. tagLabel also holds the tag of a Kubernetes node.
const (
	releaseLabel = "release"
	appLabel     = "app"
	roleLabel    = "role"
	ownerLabel   = "app.kubernetes.io/managed-by"
	tagLabel     = "framedb"
	// servesLabel marks the pod to which a tag's socket links.
	servesLabel = "framedb/serves"
	// masterLabel has the value isMaster on the pod of a cluster's master.
	masterLabel = "framedb/master"
	isMaster    = "true"
	// specAnnotation holds the spec that was last applied, as JSON.
	specAnnotation = "framedb/spec"
	// avoidsAnnotation lists the drained nodes that a StatefulSet's pods avoid, separated by spaces.
	avoidsAnnotation = "framedb/avoids"
	// classAnnotation holds the storage class that a cluster's spec chose for a volume.
	// The claim's own field does not show that, because Kubernetes fills in a default.
	classAnnotation = "framedb/storage-class"
)

const setSuffix = "-redis-node"

func setName(c wire.ClusterName) string      { return string(c) + setSuffix }
func serviceName(c wire.ClusterName) string  { return string(c) + "-redis" }
func headlessName(c wire.ClusterName) string { return string(c) + "-redis-headless" }
func masterName(c wire.ClusterName) string   { return string(c) + "-redis-master" }
func metricsName(c wire.ClusterName) string  { return string(c) + "-redis-metrics" }

// clusterOf returns the cluster that a StatefulSet's name refers to.
func clusterOf(set string) (wire.ClusterName, bool) {
	name, ok := strings.CutSuffix(set, setSuffix)
	return wire.ClusterName(name), ok && wire.ClusterName(name).Validate() == nil
}

// podDomain returns the DNS domain of a cluster's pods.
func (l *Layout) podDomain(c wire.ClusterName) string {
	return headlessName(c) + "." + l.Namespace + ".svc." + l.ClusterDomain
}

// host returns a member's stable DNS name.
func (l *Layout) host(c wire.ClusterName, ordinal int) string {
	return string(c.Member(ordinal)) + "." + l.podDomain(c)
}

func (l *Layout) redis(c wire.ClusterName, ordinal int) wire.Endpoint {
	return wire.Endpoint{Host: l.host(c, ordinal), Port: redisPort}
}

// master is the cluster's stable address.
func (l *Layout) master(c wire.ClusterName) wire.Endpoint {
	return wire.Endpoint{Host: masterName(c) + "." + l.Namespace + ".svc." + l.ClusterDomain, Port: redisPort}
}

// selector selects a cluster's pods.
func selector(c wire.ClusterName) map[string]string {
	return map[string]string{appLabel: "redis", releaseLabel: string(c), roleLabel: "node"}
}

// objectLabels returns the labels that FrameDB sets on every object of a cluster.
func objectLabels(c wire.ClusterName, tag wire.NodeTag) map[string]string {
	return map[string]string{
		appLabel: "redis", releaseLabel: string(c), tagLabel: string(tag), ownerLabel: manager,
	}
}

func mergeLabels(a map[string]string, b map[string]string) map[string]string {
	both := map[string]string{}
	maps.Copy(both, a)
	maps.Copy(both, b)
	return both
}
