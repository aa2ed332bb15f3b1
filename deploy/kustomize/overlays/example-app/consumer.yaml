# Logs a line for each frame of the sources example-*. A consumer needs no Redis password.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: framedb-example
  labels:
    app: framedb-example
spec:
  selector:
    matchLabels:
      app: framedb-example
  template:
    metadata:
      labels:
        app: framedb-example
    spec:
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
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: consumer
        image: framedb:dev
        imagePullPolicy: IfNotPresent
        args: [consume, "example-*", --group=example, --keep-last=10000, --output=json]
        env:
        - name: FRAMEDB_SOCKET
          value: /var/lib/framedb/sockets/agent.sock
        - name: FRAMEDB_TOKEN_FILE
          value: /etc/framedb/token/token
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
        - name: token
          mountPath: /etc/framedb/token
          readOnly: true
      volumes:
      - name: sockets
        persistentVolumeClaim:
          claimName: framedb-sockets
          readOnly: true
      - name: token # the pods wait for this Secret: docs/kubernetes.md
        secret:
          secretName: framedb-token
