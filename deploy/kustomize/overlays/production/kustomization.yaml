# Three nodes or more, and the REST API by TLS. The Secret framedb-tls is made by hand, before or after: docs/kubernetes.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- ../../base
patches:
- path: agent.yaml
  target:
    kind: DaemonSet
    name: framedb-agent
# Listen only on the node's address. These are appended, because a variable can refer only to
# earlier ones, and merged variables come first.
- target:
    kind: DaemonSet
    name: framedb-agent
  patch: |-
    - op: add
      path: /spec/template/spec/containers/0/env/-
      value:
        name: FRAMEDB_LISTEN
        value: '[$(FRAMEDB_ADVERTISE)]:5000' # IPv6 needs the brackets, and IPv4 allows them
    - op: add
      path: /spec/template/spec/containers/0/env/-
      value:
        name: FRAMEDB_S3_LISTEN
        value: '[$(FRAMEDB_ADVERTISE)]:5003'
