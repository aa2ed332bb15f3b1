package kubernetes

import (
	"encoding/base64"
	"strconv"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/version"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/tidbconf"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
)

// TiDBDesign holds all inputs from which a persistent instance's objects are built.
type TiDBDesign struct {
	Layout   TiDBLayout
	ID       wire.FrameDBID
	Spec     wire.StorageSpec
	Password string
	// Versions holds the version of each existing group.
	Versions map[kind]string

	bucket string // the value of bucketAnnotation, if any
	// keepsOpenFiles is true if TiKV was created without limitOpenFiles. An upgrade must not restart it for that.
	keepsOpenFiles bool
}

// pdStorage is the size of each PD volume. It is fixed, because PD stores no frames.
const pdStorage = "10Gi"

// Reserved settings of each kind of server. TiDB Operator refuses them, or they would
// break FrameDB's guarantees.
var (
	pdReserved = []string{
		"name", "data-dir", "client-urls", "peer-urls", "advertise-client-urls", "advertise-peer-urls", "initial-cluster",
		"initial-cluster-state", "initial-cluster-token", "join", "security.cacert-path", "security.cert-path", "security.key-path",
	}
	tikvReserved = []string{
		"server.addr", "server.advertise-addr", "server.status-addr", "server.advertise-status-addr", "storage.data-dir",
		"pd.endpoints", "security.ca-path", "security.cert-path", "security.key-path",
	}
	tidbReserved = []string{
		"store", "advertise-address", "host", "port", "path", "socket", "initialize-sql-file", "labels", "security.ssl-ca", "security.ssl-cert",
		"security.ssl-key", "security.cluster-ssl-ca", "security.cluster-ssl-cert", "security.cluster-ssl-key", "security.auth-token-jwks",
		"security.sem-config", "security.skip-grant-table", "log.slow-query-file", "standby.standby-mode",
	}
)

// Objects builds the objects in the order of tidbKinds. It is a pure function of the
// design.
//
// Errors: ErrInvalidArgument with the Field of the parameter.
func (d *TiDBDesign) Objects() ([]*unstructured.Unstructured, error) {
	p := &d.Spec.Parameters
	pd, err := tidbconf.Parse("pd", p.PD, pdReserved)
	if err != nil {
		return nil, err
	}
	tikv, err := tidbconf.Parse("tikv", p.TiKV, tikvReserved)
	if err != nil {
		return nil, err
	}
	tidb, err := tidbconf.Parse("tidb", p.TiDB, tidbReserved)
	if err != nil {
		return nil, err
	}
	pods, err := parseStoragePods(&d.Spec.Kubernetes)
	if err != nil {
		return nil, err
	}
	fitToVolume(tikv, d.Spec.StorageSize)
	if !d.keepsOpenFiles {
		limitOpenFiles(tikv)
	}
	return []*unstructured.Unstructured{
		d.secret(), d.configMap(), d.cluster(),
		d.group(kindPD, d.Spec.Replicas.PD, pd, pdStorage, &pods),
		d.group(kindTiKV, d.Spec.Replicas.TiKV, tikv, d.Spec.StorageSize, &pods),
		d.group(kindTiDB, d.Spec.Replicas.TiDB, tidb, "", &pods),
		d.service(),
	}, nil
}

const openFilesName = "max-open-files"

// limitOpenFiles lets TiKV start in a container that may open 65,536 files. TiKV exits unless it may
// open twice the files of rocksdb, those of raftdb, and 1,000 more. Its defaults add up to 123,880.
func limitOpenFiles(tikv tidbconf.Settings) {
	for _, name := range []string{"rocksdb." + openFilesName, "raftdb." + openFilesName} {
		if _, given := tikv[name]; !given {
			tikv.Set(name, 20_000)
		}
	}
}

// content is an object or part of one.
type content = map[string]any

func (d *TiDBDesign) object(k kind, body content) *unstructured.Unstructured {
	o := &unstructured.Unstructured{Object: body}
	o.SetAPIVersion(k.apiVersion())
	o.SetKind(string(k))
	o.SetName(string(d.ID))
	o.SetNamespace(d.Layout.Namespace)
	o.SetLabels(storageLabels(d.ID, d.Spec.NodeTag))
	return o
}

// secret returns the Secret that applications can mount. The driver never reads it.
func (d *TiDBDesign) secret() *unstructured.Unstructured {
	data := content{}
	for key, value := range map[string]string{
		"host": d.Layout.sqlHost(d.ID), "port": strconv.Itoa(sqlPort), "username": wire.DefaultStorageUser,
		"password": d.Password, "database": wire.DefaultDatabase,
	} {
		data[key] = base64.StdEncoding.EncodeToString([]byte(value))
	}
	return d.object(kindSecret, content{"type": "Opaque", "data": data})
}

// configMap holds the SQL that TiDB runs at its first start, before it accepts
// connections. Without it, root would have no password for a while. It contains only a
// hash of the password.
func (d *TiDBDesign) configMap() *unstructured.Unstructured {
	return d.object(kindConfigMap, content{"data": content{
		"bootstrap-sql": sqlstore.Setup(wire.EngineTiDB, wire.DefaultStorageUser, wire.DefaultDatabase, sqlstore.Passwords{Password: d.Password}),
	}})
}

func (d *TiDBDesign) cluster() *unstructured.Unstructured {
	o := d.object(kindCluster, content{"spec": content{"bootstrapSQL": content{"name": string(d.ID)}}})
	if d.bucket != "" {
		o.SetAnnotations(map[string]string{bucketAnnotation: d.bucket})
	}
	return o
}

// group returns the group of one kind of server. storage is the size of each server's
// volume, or empty for none.
func (d *TiDBDesign) group(k kind, replicas int, conf tidbconf.Settings, storage string, pods *storagePods) *unstructured.Unstructured {
	marked := content{"labels": content{storageLabel: string(d.ID)}}
	pod := d.placement(k)
	overlay := content{"pod": content{"metadata": marked, "spec": pod}}
	template := content{"version": d.version(k), "overlay": overlay}
	template["updateStrategy"] = content{"config": "Restart"} // a server reads its file only at its start
	pods.addTo(k, template, pod)
	d.setImages(k, template)
	if toml := conf.TOML(); toml != "" {
		template["config"] = toml
	}
	if storage != "" {
		volume := content{"name": serverVolume, "mounts": []any{content{"type": "data"}}, "storage": storage}
		if d.Layout.StorageClass != "" {
			volume["storageClassName"] = d.Layout.StorageClass
		}
		template["volumes"] = []any{volume}
		overlay["volumeClaims"] = []any{content{"name": serverVolume, "volumeClaim": content{"metadata": marked}}}
	}
	return d.object(k, content{"spec": content{
		"cluster": content{"name": string(d.ID)}, "replicas": int64(replicas), "template": content{"spec": template},
	}})
}

// setImages names the images in the registry, if there is one. The operator adds the version.
func (d *TiDBDesign) setImages(k kind, template content) {
	if d.Layout.Registry == "" {
		return
	}
	template["image"] = d.Layout.Registry + "/pingcap/" + k.component()
	if k == kindTiDB {
		template["slowLog"] = content{"image": d.Layout.Registry + "/" + slowLogImage}
	}
}

// slowLogImage is the sidecar that TiDB Operator 2.0 adds to each TiDB.
const slowLogImage = "library/busybox:1.37.0"

// placement returns the pod settings that select the tag's nodes, spread the pods and name
// the pull secrets.
func (d *TiDBDesign) placement(k kind) content {
	pod := content{
		"nodeSelector": content{tagLabel: string(d.Spec.NodeTag)},
		"topologySpreadConstraints": []any{content{
			"maxSkew": int64(1), "topologyKey": "kubernetes.io/hostname", "whenUnsatisfiable": "ScheduleAnyway",
			"labelSelector": content{"matchLabels": d.podLabels(k)},
		}},
	}
	var pull []any
	for _, name := range d.Layout.PullSecrets {
		pull = append(pull, content{"name": name})
	}
	if pull != nil {
		pod["imagePullSecrets"] = pull
	}
	return pod
}

// podLabels returns the labels that the operator sets on the pods of a group.
func (d *TiDBDesign) podLabels(k kind) content {
	return content{
		operatorsLabel: operatorsName, operatorsCluster: string(d.ID), operatorsComponent: k.component(),
	}
}

func (d *TiDBDesign) service() *unstructured.Unstructured {
	return d.object(kindService, content{"spec": content{
		"type": "ClusterIP", "selector": d.podLabels(kindTiDB),
		"ports": []any{content{"name": "mysql", "port": int64(sqlPort), "protocol": "TCP", "targetPort": sqlPortName}},
	}})
}

// version returns the configured version, or the running one if that is newer.
func (d *TiDBDesign) version(k kind) string {
	runs := d.Versions[k]
	old, err := version.ParseSemantic(runs)
	if err != nil {
		return d.Layout.Version
	}
	wanted, err := version.ParseSemantic(d.Layout.Version)
	if err == nil && wanted.LessThan(old) {
		return runs
	}
	return d.Layout.Version
}
