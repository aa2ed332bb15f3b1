# Makes overlays/removal delete the nodes' buckets too, with all their objects.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
- target:
    kind: DaemonSet
    name: framedb-removal
  patch: |-
    - op: add
      path: /spec/template/spec/initContainers/0/args/-
      value: --delete-buckets
