# The agents read their configuration from the key agent.yaml of the ConfigMap framedb-config, which you create.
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
            - name: FRAMEDB_CONFIG
              value: /etc/framedb/config/agent.yaml
            volumeMounts:
            - name: config
              mountPath: /etc/framedb/config
              readOnly: true
          volumes:
          - name: config
            configMap:
              name: framedb-config
