# docs/kubernetes.md explains the Secrets. The defaults give the objects of deploy/kustomize/base.
# With Argo CD or Flux, give your namespace the annotations of deploy/kustomize/base/agent/namespace.yaml.

# false renders nothing. A chart that has this one as a dependency names framedb.enabled as its condition.
enabled: true

# No image is published: push that of a release or of make image to your registry.
image: framedb:dev
imagePullSecrets: []

# The number of agents that bootstrap the deployment. There must be at least as many nodes.
expect: 3
# The namespace in which TiDB Operator runs persistent instances. The chart creates it, and never deletes it.
storageNamespace: framedb-storage
# Where TiDB Operator runs. A NetworkPolicy lets other pods reach only the SQL port of those instances.
tidbOperatorNamespace: tidb-admin

# Names of Secrets that you create. An empty name switches the feature off.
tlsSecret: ""       # tls.crt, tls.key and ca.crt for the REST API and S3
redisTLSSecret: ""  # tls.crt and tls.key for clusters with TLS; see docs/operations/security.md
tokensSecret: ""    # tokens, besides those of framedb token create
# For narrow tokens, add the key narrow to that Secret, and set narrow_tokens_file: /etc/framedb/tokens/narrow in config.

# Listen on the node's own address only, and not on all its addresses.
listenOnNodeAddress: false
# Create PodMonitors. The Prometheus operator's CRDs must be installed.
podMonitor: false

minReadySeconds: 5
# The GOMEMLIMIT of an agent: bytes, or a size such as 640MiB, 1.5Gi or 2GB.
goMemoryLimit: 640MiB
# The limit also covers the database of each bucket on the node, at 256 MiB. This one leaves room for two.
# Each further GiB fits at least two more. bucket create refuses a bucket that does not fit.
# The rest is 640 MiB for the Go heap, 704 MiB for shared memory and 96 MiB for ingestion.
# The request is what an agent with two buckets uses; raise it if you store frames. A lower limit lowers it too.
resources:
  requests:
    cpu: 100m
    memory: 384Mi
  limits:
    memory: 2Gi

# Which nodes get an agent, as in a pod. By default all do, because a worker needs the agent of its own node.
nodeSelector: {}
affinity: {}
tolerations:
- operator: Exists
# The chart creates the class framedb-agent. Any other must exist.
priorityClassName: framedb-agent
# Or type: OnDelete. With more than one agent away, Raft may lose its majority. A dead node counts as one, so delete its Node first.
updateStrategy:
  type: RollingUpdate
  rollingUpdate:
    maxUnavailable: 1

# Labels of all the chart's objects and pods, and annotations of the objects. Clusters have their own: docs/kubernetes.md.
commonLabels: {}
commonAnnotations: {}
# Those of the agents' pods alone.
podLabels: {}
podAnnotations: {}
# On EKS, the annotation eks.amazonaws.com/role-arn gives a role to the entries of config that have `credentials: aws`.
# Pod Identity needs no annotation. Restart the agents after you change the role. Without one, they get the node's role.
serviceAccount:
  annotations: {}

# The nodes' directory for buckets, Raft, the spool and the cache. Another one than this must exist on each node.
# To change it later, move its content there while the node's agent is stopped.
dataHostPath: /var/lib/framedb
# What buckets, recordings, the spool and the cache leave free, so that the kubelet evicts no pod.
# With this value, they may go on to 16% while they have less than a tenth of the disk.
# On a disk of their own, a size such as 1GiB is enough.
minFree: 20%

# Volumes that links may show. Each is mounted read-only at /origins/NAME.
# While a node cannot mount one, its agent cannot start again, and its stored buckets are down too. Remove the entry to get them back.
origins: []
# - name: nas
#   nfs: {server: 192.0.2.9, path: /photos}

# Groups whose files the agents may read. They run as root, but without root's right to read any file.
supplementalGroups: []

# The agents' configuration file, for keys such as stores and backup_targets. See docs/configuration.md.
# Variables take precedence over it, also those that the chart sets. An agent with an unknown key does not start.
config: {}
# Further volumes of the agents, as in a pod: the keys of a store, or a disk for bodies_dir.
volumes: []
volumeMounts: []

# Further variables of the agents, such as FRAMEDB_LOG_FORMAT: json. See docs/configuration.md.
env: {}
#   HTTPS_PROXY: {valueFrom: {secretKeyRef: {name: proxy, key: url}}}
envFrom: []

# A Job runs `framedb apply` after each install, upgrade and rollback. It removes nothing. See docs/apply.md.
# It retries for about ten minutes, also if the file has a mistake. It refuses a new or shorter expiry rule for a folder
# with objects, so set that with `framedb bucket update` first.
# With `helm template | kubectl apply`, delete the Jobs of app=framedb-apply before you return to values of the last hour.
apply:
  # The file, as a map or as text: --set-file apply.file=framedb.yaml. Without one, there is no Job.
  # In a map, quote values such as 010 and no, which Helm would read as a number and a boolean.
  file: null
  # The Secret whose keys the file may name as secrets/KEY, for example in password_file. It need not exist.
  secret: framedb-apply
  # By default, the Job has those of the agents' tolerations that name a key. Set these if all nodes have taints.
  tolerations: []

# Further objects of the release. A map gets the labels and annotations above. A string is rendered as a template.
extraObjects: []
