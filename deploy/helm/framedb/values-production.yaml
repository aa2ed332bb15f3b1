# The objects of deploy/kustomize/overlays/production.
tlsSecret: framedb-tls
listenOnNodeAddress: true
minReadySeconds: 15
goMemoryLimit: 1280MiB
resources:
  requests:
    cpu: 250m
    memory: 512Mi
  limits:
    memory: 3Gi
env:
  FRAMEDB_LOG_FORMAT: json
