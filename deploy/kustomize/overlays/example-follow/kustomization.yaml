# A worker on each node of the bucket corpus, which also processes the objects that come later.
# Their namespace may enforce the Pod Security level "restricted": docs/kubernetes.md.
#
# A bucket with --store and --external labels no node, so change the nodeSelector for it.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: framedb-example
resources:
- ../../base/sockets
- daemonset.yaml
configMapGenerator:
- name: follow-shapes
  files: [follow.py]
# Each namespace needs a volume of its own.
replacements:
- source: {kind: PersistentVolumeClaim, fieldPath: metadata.namespace}
  targets:
  - select: {kind: PersistentVolume}
    fieldPaths: [spec.claimRef.namespace]
  - select: {kind: PersistentVolume}
    fieldPaths: [metadata.name]
    options: {delimiter: ".", index: 1}
