package kubernetes

import (
	"strings"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/framedb/framedb/client/wire"
)

// kind is a kind of object in a persistent instance. Each object is named after the
// instance's ID.
type kind string

const (
	kindCluster   kind = "Cluster"
	kindPD        kind = "PDGroup"
	kindTiKV      kind = "TiKVGroup"
	kindTiDB      kind = "TiDBGroup"
	kindSecret    kind = "Secret"
	kindConfigMap kind = "ConfigMap"
	kindService   kind = "Service"
)

// tidbKinds lists the kinds in the order in which they are applied. The Service comes
// last, so its presence shows that all others were created.
var tidbKinds = []kind{kindSecret, kindConfigMap, kindCluster, kindPD, kindTiKV, kindTiDB, kindService}

// groupKinds lists the kinds that describe a group of servers.
var groupKinds = []kind{kindPD, kindTiKV, kindTiDB}

// servers returns the name of a group's servers in messages.
func (k kind) servers() string { return strings.TrimSuffix(string(k), "Group") }

// component returns TiDB Operator's name for a group's servers.
func (k kind) component() string { return strings.ToLower(k.servers()) }

// operators reports whether TiDB Operator defines the kind.
func (k kind) operators() bool { return k.resource().Group != "" }

func (k kind) apiVersion() string { return k.resource().GroupVersion().String() }

func (k kind) resource() schema.GroupVersionResource {
	plural := strings.ToLower(string(k)) + "s"
	switch k {
	case kindSecret, kindConfigMap, kindService:
		return schema.GroupVersionResource{Version: "v1", Resource: plural}
	}
	return operatorAPI.WithResource(plural)
}

var (
	operatorAPI   = schema.GroupVersion{Group: "core.pingcap.com", Version: "v1alpha1"}
	claimResource = schema.GroupVersionResource{Version: "v1", Resource: "persistentvolumeclaims"}
)

// Labels and names that TiDB Operator sets on its objects.
const (
	operatorsLabel     = "pingcap.com/managed-by"
	operatorsName      = "tidb-operator"
	operatorsCluster   = "pingcap.com/cluster"
	operatorsComponent = "pingcap.com/component"
	operatorsVolume    = "pingcap.com/volume-name"
	sqlPortName        = "mysql-client"
)

// storageLabel holds the instance's ID on each of its objects, pods and volumes.
const storageLabel = "framedb/storage"

// bucketAnnotation holds the identity of the bucket for which a Cluster was created.
const bucketAnnotation = "framedb/bucket"

// sqlPort is where applications reach TiDB.
const sqlPort = 4000

// maxTiDBName is TiDB Operator's length limit for a Cluster's name.
const maxTiDBName = 37

// checkName refuses an ID that is not a valid name for the objects.
func checkName(id wire.FrameDBID) error {
	const remedy = "choose another ID: Kubernetes and TiDB Operator derive names from it"
	switch {
	case len(id) > maxTiDBName:
		return invalid("framedb_id", "%q has %d characters, at most %d are possible here; %s", id, len(id), maxTiDBName, remedy)
	case id[0] < 'a':
		return invalid("framedb_id", "%q does not begin with a letter; %s", id, remedy)
	}
	return nil
}

func storageLabels(id wire.FrameDBID, tag wire.NodeTag) map[string]string {
	return map[string]string{ownerLabel: manager, tagLabel: string(tag), storageLabel: string(id)}
}

// sqlHost is the host of the URL that applications get.
func (l *TiDBLayout) sqlHost(id wire.FrameDBID) string {
	return string(id) + "." + l.Namespace + ".svc." + l.ClusterDomain
}
