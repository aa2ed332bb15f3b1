# The objects of deploy/kustomize/overlays/production. The API stays open to all who reach a node, until you add values-tokens.yaml.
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
