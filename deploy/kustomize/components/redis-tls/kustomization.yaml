# Beside overlays/production: the certificate for clusters with TLS, from the Secret framedb-redis-tls.
# Its keys are tls.crt and tls.key. Each cluster's own Secret gets a copy, so give applications no access to that.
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
            - name: FRAMEDB_REDIS_TLS_CERT_FILE
              value: /etc/framedb/redis-tls/tls.crt
            - name: FRAMEDB_REDIS_TLS_KEY_FILE
              value: /etc/framedb/redis-tls/tls.key
            volumeMounts:
            - name: redis-tls
              mountPath: /etc/framedb/redis-tls
              readOnly: true
          volumes:
          - name: redis-tls
            secret:
              secretName: framedb-redis-tls
              defaultMode: 0400
