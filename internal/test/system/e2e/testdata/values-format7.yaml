# The defaults of the chart of data format 7. helm upgrade --reuse-values keeps them, and gets no newer ones.
image: framedb:dev
imagePullSecrets: []
expect: 3
storageNamespace: framedb-storage
tlsSecret: ""
redisTLSSecret: ""
gossipSecret: ""
tokensSecret: ""
listenOnNodeAddress: false
podMonitor: false
minReadySeconds: 5
goMemoryLimit: 640MiB
resources:
  requests:
    cpu: 100m
    memory: 128Mi
  limits:
    memory: 2Gi
nodeSelector: {}
tolerations:
- operator: Exists
dataHostPath: /var/lib/framedb
minFree: 20%
origins: []
supplementalGroups: []
config: {}
volumes: []
volumeMounts: []
env: {}
