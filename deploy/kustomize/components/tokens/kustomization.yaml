# The agents also accept the tokens in the Secret framedb-tokens, which you create. Its key tokens has a
# file of tokens: docs/operations/security.md.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
- patch: |-
    apiVersion: apps/v1
    kind: DaemonSet
    metadata:
      name: framedb-agent
      namespace: framedb
    spec:
      template:
        spec:
          containers:
          - name: agent
            env:
            - name: FRAMEDB_API_TOKENS_FILE
              value: /etc/framedb/tokens/tokens
            volumeMounts:
            - name: tokens
              mountPath: /etc/framedb/tokens
              readOnly: true
          volumes:
          - name: tokens
            secret:
              secretName: framedb-tokens
              defaultMode: 0400
