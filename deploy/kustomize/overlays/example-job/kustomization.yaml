# Workers that process the folder corpus/photos/, and then end.
# Their namespace may enforce the Pod Security level "restricted": docs/kubernetes.md.
#
# Files other than images fail the Job, unless the program gives kind="image".
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: framedb-example
resources:
- ../../base/sockets
- job.yaml
configMapGenerator:
- name: shapes
  files: [shapes.py]
# Each namespace needs a volume of its own.
replacements:
- source: {kind: PersistentVolumeClaim, fieldPath: metadata.namespace}
  targets:
  - select: {kind: PersistentVolume}
    fieldPaths: [spec.claimRef.namespace]
  - select: {kind: PersistentVolume}
    fieldPaths: [metadata.name]
    options: {delimiter: ".", index: 1}
