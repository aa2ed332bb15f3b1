apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: follow-shapes
spec:
  selector:
    matchLabels:
      app: follow-shapes
  template:
    metadata:
      labels:
        app: follow-shapes
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      nodeSelector: # the agents label the nodes that have a bucket or a member of a set
        bucket.framedb/corpus: "true"
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: worker
        image: framedb:dev # replace it by an image with Python and the package framedb
        imagePullPolicy: IfNotPresent
        command: [python3, -u, /program/follow.py]
        env:
        - name: FRAMEDB_SOCKET
          value: /var/lib/framedb/sockets/agent.sock
        - name: FRAMEDB_TOKEN_FILE
          value: /etc/framedb/token/token
        resources:
          requests:
            cpu: 100m
            memory: 128Mi
          limits:
            memory: 1Gi
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
        volumeMounts:
        - name: sockets
          mountPath: /var/lib/framedb/sockets
          readOnly: true
        - name: token
          mountPath: /etc/framedb/token
          readOnly: true
        - name: program
          mountPath: /program
          readOnly: true
        - name: tmp # item.path and large results may need a temporary file
          mountPath: /tmp
      volumes:
      - name: sockets
        persistentVolumeClaim:
          claimName: framedb-sockets
          readOnly: true
      - name: token # the pods wait for this Secret: docs/kubernetes.md
        secret:
          secretName: framedb-token
      - name: program
        configMap:
          name: follow-shapes
      - name: tmp
        emptyDir: {}
