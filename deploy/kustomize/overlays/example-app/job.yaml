apiVersion: batch/v1
kind: Job
metadata:
  name: framedb-example
  labels:
    app: framedb-example
spec:
  backoffLimit: 2
  template:
    metadata:
      labels:
        app: framedb-example
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
      affinity:
        nodeAffinity: # a node with a tag, whichever it is
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
            - matchExpressions:
              - key: framedb
                operator: Exists
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: application
        image: framedb:dev
        imagePullPolicy: IfNotPresent
        args: [demo, --cluster=example, --source=example-cam, --keep=false]
        env:
        - name: FRAMEDB_SOCKET
          value: /var/lib/framedb/sockets/agent.sock
        - name: FRAMEDB_PASSWORD_FILE
          value: /etc/framedb/password
        resources:
          requests:
            cpu: 100m
            memory: 64Mi
          limits:
            memory: 512Mi
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
        volumeMounts:
        # Mount it at the host's path, because the agent reports host paths for sockets.
        - name: sockets
          mountPath: /var/lib/framedb/sockets
          readOnly: true
        - name: password
          mountPath: /etc/framedb
          readOnly: true
      volumes:
      - name: sockets
        hostPath:
          path: /var/lib/framedb/sockets
          type: Directory
      - name: password
        secret:
          secretName: framedb-password
          defaultMode: 0440
