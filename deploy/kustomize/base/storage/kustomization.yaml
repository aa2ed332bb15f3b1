# The namespace in which TiDB Operator runs persistent instances.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: framedb-storage
labels:
- pairs: {app.kubernetes.io/name: framedb}
resources:
- storage.yaml
- networkpolicy.yaml
