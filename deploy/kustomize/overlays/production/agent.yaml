apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: framedb-agent
  namespace: framedb
spec:
  minReadySeconds: 15
  template:
    spec:
      containers:
      - name: agent
        env:
        - name: FRAMEDB_S3_LISTEN # kustomization.yaml appends it
          $patch: delete
        - name: FRAMEDB_TLS_CERT_FILE
          value: /etc/framedb/tls/tls.crt
        - name: FRAMEDB_TLS_KEY_FILE
          value: /etc/framedb/tls/tls.key
        - name: FRAMEDB_TLS_CA_FILE
          value: /etc/framedb/tls/ca.crt
        - name: FRAMEDB_CACERT # for the command line, in kubectl exec
          value: /etc/framedb/tls/ca.crt
        - name: FRAMEDB_LOG_FORMAT
          value: json
        - name: GOMEMLIMIT
          value: 1280MiB
        startupProbe:
          httpGet:
            scheme: HTTPS
        readinessProbe:
          httpGet:
            scheme: HTTPS
        livenessProbe:
          httpGet:
            scheme: HTTPS
        resources:
          requests:
            cpu: 250m
            memory: 512Mi
          limits:
            memory: 3Gi
        volumeMounts:
        - name: tls
          mountPath: /etc/framedb/tls
          readOnly: true
      volumes:
      - name: tls
        secret:
          secretName: framedb-tls
          defaultMode: 0400
