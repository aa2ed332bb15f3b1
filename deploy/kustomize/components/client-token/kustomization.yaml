# For the example overlays, if the agents require tokens. The pods read theirs from the key token of the Secret framedb-token,
# which you create in their namespace.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
- target: {kind: Job|DaemonSet|Deployment, labelSelector: app.kubernetes.io/name!=framedb}
  patch: |-
    - op: add
      path: /spec/template/spec/containers/0/env/-
      value: {name: FRAMEDB_TOKEN_FILE, value: /etc/framedb/token/token}
    - op: add
      path: /spec/template/spec/containers/0/volumeMounts/-
      value: {name: token, mountPath: /etc/framedb/token, readOnly: true}
    - op: add
      path: /spec/template/spec/volumes/-
      value: {name: token, secret: {secretName: framedb-token}}
