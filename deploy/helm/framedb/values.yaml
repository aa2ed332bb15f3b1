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
goMemoryLimit: 640MiB
resources:
  requests:
    cpu: 100m
    memory: 128Mi
  limits:
    memory: 1Gi
nodeSelector: {}
tolerations:
- operator: Exists

# Further variables of the agents, such as FRAMEDB_LOG_FORMAT: json. See docs/configuration.md.
env: {}
