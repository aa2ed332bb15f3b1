# The agents keep their data in /mnt/framedb/data, which you create on a disk of each node, and may fill that disk.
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
            - name: FRAMEDB_STORAGE_MIN_FREE
              value: 1GiB
            - name: FRAMEDB_INGEST_SPOOL_MIN_FREE
              value: 1GiB
            volumeMounts:
            - name: sockets
              mountPath: /var/lib/framedb/sockets
          volumes:
          - name: data
            hostPath:
              path: /mnt/framedb/data
              type: Directory # an agent must not start without its disk
          - name: sockets # Redis and applications mount this path of the node
            hostPath:
              path: /var/lib/framedb/sockets
              type: DirectoryOrCreate
