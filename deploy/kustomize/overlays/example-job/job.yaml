# The workers share the objects, and each gets those of its own node first.
apiVersion: batch/v1
kind: Job
metadata:
  name: shapes
spec:
  parallelism: 3
  podFailurePolicy: # an eviction, a preemption or a lost node does not count towards backoffLimit
    rules:
    - action: Ignore
      onPodConditions:
      - type: DisruptionTarget
        status: "True"
  template:
    metadata:
      labels:
        app: shapes
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      restartPolicy: Never
      affinity:
        nodeAffinity: # the agents label the nodes that have a bucket or a member of a set
          preferredDuringSchedulingIgnoredDuringExecution:
          - weight: 100
            preference:
              matchExpressions:
              - key: bucket.framedb/corpus
                operator: Exists
      topologySpreadConstraints:
      - topologyKey: kubernetes.io/hostname
        maxSkew: 1
        whenUnsatisfiable: ScheduleAnyway
        labelSelector:
          matchLabels:
            app: shapes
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
        command: [python3, -u, /program/shapes.py]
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
          name: shapes
      - name: tmp
        emptyDir: {}
