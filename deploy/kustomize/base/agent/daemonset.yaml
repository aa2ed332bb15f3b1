apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: framedb-agent
  labels:
    app: framedb-agent
spec:
  selector:
    matchLabels:
      app: framedb-agent
  minReadySeconds: 5
  updateStrategy:
    type: RollingUpdate
    rollingUpdate:
      maxUnavailable: 1
  template:
    metadata:
      labels:
        app: framedb-agent
    spec:
      serviceAccountName: framedb
      priorityClassName: framedb-agent
      enableServiceLinks: false
      # An agent is found at port 5000 of its node, and keeps its address when its pod is recreated.
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      terminationGracePeriodSeconds: 15 # the agent stops within 9 s
      tolerations:
      - operator: Exists
      securityContext:
        # The kubelet creates host directories for root. To run the agent as another user, create them for that user first.
        runAsUser: 0
        runAsGroup: 0
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: agent
        image: framedb:dev
        imagePullPolicy: IfNotPresent
        args: [agent]
        env:
        - name: FRAMEDB_DRIVER
          value: kubernetes
        - name: FRAMEDB_NAMESPACE
          valueFrom:
            fieldRef:
              fieldPath: metadata.namespace
        - name: FRAMEDB_NODE_NAME
          valueFrom:
            fieldRef:
              fieldPath: spec.nodeName
        - name: FRAMEDB_ADVERTISE
          valueFrom:
            fieldRef:
              fieldPath: status.hostIP
        - name: FRAMEDB_JOIN
          value: framedb-agents.$(FRAMEDB_NAMESPACE).svc:5002
        # The number of agents that bootstrap the deployment. There must be at least as many nodes.
        - name: FRAMEDB_EXPECT
          value: "3"
        # Beside Redis' sockets, so that an application needs one directory of the node. It keeps its mode over a reboot:
        # Redis does not wait for the agent.
        - name: FRAMEDB_SOCKET
          value: /var/lib/framedb/sockets/agent.sock
        - name: FRAMEDB_SOCKET_DIR
          value: /var/lib/framedb/sockets
        - name: FRAMEDB_S3_LISTEN
          value: ":5003"
        - name: GOMEMLIMIT
          value: 640MiB
        ports:
        - name: http
          containerPort: 5000
        - name: raft
          containerPort: 5001
        - name: gossip
          containerPort: 5002
        - name: gossip-udp
          containerPort: 5002
          protocol: UDP
        - name: s3
          containerPort: 5003
        startupProbe: # a million mappings are read in 13 s
          httpGet:
            path: /healthz
            port: http
          periodSeconds: 1
          timeoutSeconds: 5
          failureThreshold: 600
        readinessProbe:
          httpGet:
            path: /readyz
            port: http
          periodSeconds: 2
          timeoutSeconds: 5
          failureThreshold: 2
        livenessProbe:
          httpGet:
            path: /healthz
            port: http
          periodSeconds: 10
          timeoutSeconds: 5
          failureThreshold: 6
        resources:
          requests:
            cpu: 100m
            memory: 384Mi # what an agent with two buckets uses
          limits:
            memory: 2Gi # also for the databases of two buckets, at 256 MiB each
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
        volumeMounts:
        - name: data
          mountPath: /var/lib/framedb
      volumes:
      - name: data
        hostPath:
          path: /var/lib/framedb
          type: DirectoryOrCreate
