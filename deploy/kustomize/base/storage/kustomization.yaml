# The namespace in which TiDB Operator runs persistent instances.
#
# A mirror needs pingcap/pd, pingcap/tikv, pingcap/tidb and library/busybox:1.37.0. In tidb-operator.yaml, also change
# the operator's image and its --default-prestop-checker-image, which runs in each TiKV pod.
#
# - TiKV must be allowed 61,000 open files. rocksdb.max-open-files, which counts twice, and raftdb.max-open-files
#   are 20,000 each.
# - A larger --size needs a storage class that allows expansion. Otherwise the instance is degraded until you undo it.
# - A new instance with three TiKV servers or more gets three PD servers, unless you give --pd.
# - Three or more PD or TiKV servers get a disruption budget, unless you have made one.
# - storage scale leaves at least as many TiKV servers as the parameter replication.max-replicas, by default 3.
# - A parameter that PD stores, such as replication.* or schedule.*, keeps its value when you remove it.
# - From version 2.1, the operator does not restart a single TiKV. framedb status then prints the command for that.
#
# The NetworkPolicy does not separate the instances from each other, or from processes on their node's own network.
# To scrape their metrics, add a policy of your own. After an uninstall, delete the policy framedb-tidb yourself.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: framedb-storage
labels:
- pairs: {app.kubernetes.io/name: framedb}
resources:
- storage.yaml
- networkpolicy.yaml
