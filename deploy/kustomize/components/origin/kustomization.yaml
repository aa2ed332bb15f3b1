# Links may show the claim framedb-origin, which you create, at /origins/files. Every node must be able to mount it.
# While a node cannot, its agent cannot start again, and its stored buckets are down too.
# This component sets a variable, which replaces the origins of a configuration file.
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
            - name: FRAMEDB_ORIGINS
              value: /origins/files
            volumeMounts:
            - name: origin-files
              mountPath: /origins/files
              readOnly: true
          volumes:
          - name: origin-files
            persistentVolumeClaim:
              claimName: framedb-origin
              readOnly: true
