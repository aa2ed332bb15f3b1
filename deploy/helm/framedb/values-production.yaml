# The objects of deploy/kustomize/overlays/production.
tlsSecret: framedb-tls
gossipSecret: framedb-gossip
listenOnNodeAddress: true
minReadySeconds: 15
goMemoryLimit: 1280MiB
resources:
  requests:
    cpu: 250m
    memory: 256Mi
  limits:
    memory: 3Gi
env:
  FRAMEDB_LOG_FORMAT: json
