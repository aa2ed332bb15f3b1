# Pod Security refuses a hostPath in a pod, but allows a claim. This volume is the socket directory of whichever node
# runs the pod. A pod can mount it for writing, so offer it only to namespaces that you trust: docs/kubernetes.md.
# Kubernetes does not enforce ReadOnlyMany. So a pod could fill the node's disk, or take the socket of a stopped Redis.
# As the user 999, it could also delete the sockets of Redis. It cannot replace the agent's sockets.
# The volume binds only once. Delete it after its claim or its namespace was deleted.
apiVersion: v1
kind: PersistentVolume
metadata:
  name: framedb-sockets.NAMESPACE
spec:
  capacity: {storage: 1Mi}
  accessModes: [ReadOnlyMany]
  persistentVolumeReclaimPolicy: Retain
  storageClassName: ""
  claimRef: {namespace: NAMESPACE, name: framedb-sockets}
  hostPath: {path: /var/lib/framedb/sockets, type: Directory}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: framedb-sockets
spec:
  accessModes: [ReadOnlyMany]
  storageClassName: ""
  resources:
    requests: {storage: 1Mi}
