# Pod Security refuses a hostPath in a pod, but allows a claim. This volume is the socket directory of whichever node
# runs the pod. Offer it only to namespaces that forbid root, because root on the agent's socket is an administrator.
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
