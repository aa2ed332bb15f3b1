# docs/kubernetes.md explains the Secrets. The defaults give the objects of deploy/kustomize/base.

# No image is published: build one with make image, and push it to your registry.
image: framedb:dev
imagePullSecrets: []

# The number of agents that bootstrap the deployment. There must be at least as many nodes.
expect: 3
# The namespace in which TiDB Operator runs persistent instances. The chart creates it, and never deletes it.
storageNamespace: framedb-storage

# Names of Secrets that you create. An empty name switches the feature off.
tlsSecret: ""       # tls.crt, tls.key and ca.crt for the REST API, S3 and Raft
redisTLSSecret: ""  # tls.crt and tls.key for clusters with TLS; see docs/tls.md
gossipSecret: ""    # keys, which encrypt gossip
tokensSecret: ""    # tokens, which the REST API and S3 then require

# Listen on the node's own address only, and not on all its addresses.
listenOnNodeAddress: false
# Create PodMonitors. The Prometheus operator's CRDs must be installed.
podMonitor: false

minReadySeconds: 5
# The GOMEMLIMIT of an agent: bytes, or a size such as 640MiB, 1.5Gi or 2GB.
goMemoryLimit: 640MiB
# The limit also covers the database of each bucket on the node, at 256 MiB. This one leaves room for two.
resources:
  requests:
    cpu: 100m
    memory: 128Mi
  limits:
    memory: 2Gi
nodeSelector: {}
tolerations:
- operator: Exists

# The nodes' directory for buckets, Raft, the spool and the cache. Another one than this must exist on each node.
# To change it later, move its content there while the node's agent is stopped.
dataHostPath: /var/lib/framedb
# What buckets, recordings, the spool and the cache leave free, so that the kubelet evicts no pod.
# On a disk of their own, a size such as 1GiB is enough.
minFree: 20%

# Volumes that links may show. Each is mounted read-only at /origins/NAME.
origins: []
# - name: nas
#   nfs: {server: 192.0.2.9, path: /photos}

# Groups whose files the agents may read. They run as root, but without root's right to read any file.
supplementalGroups: []

# The agents' configuration file, for keys such as stores and backup_targets. See docs/configuration.md.
# Variables take precedence over it, also those that the chart sets.
config: {}
# Further volumes of the agents, as in a pod: the keys of a store, or a disk for bodies_dir.
volumes: []
volumeMounts: []

# Further variables of the agents, such as FRAMEDB_LOG_FORMAT: json. See docs/configuration.md.
env: {}
