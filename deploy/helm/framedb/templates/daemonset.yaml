{{- $secrets := dict "tls" .Values.tlsSecret "gossip" .Values.gossipSecret "tokens" .Values.tokensSecret "redis-tls" .Values.redisTLSSecret }}
{{- /* helm upgrade --reuse-values lacks the values that are newer than the installed chart. */}}
{{- $dataHostPath := .Values.dataHostPath | default "/var/lib/framedb" | clean }}
{{- $hasOwnDisk := ne $dataHostPath "/var/lib/framedb" }}
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: framedb-agent
  namespace: {{ .Release.Namespace }}
  labels:
    app: framedb-agent
spec:
  selector:
    matchLabels:
      app: framedb-agent
  minReadySeconds: {{ .Values.minReadySeconds }}
  updateStrategy:
    type: RollingUpdate
    rollingUpdate:
      maxUnavailable: 1
  template:
    metadata:
      labels:
        app: framedb-agent
      {{- if .Values.config }}
      annotations:
        framedb/config: {{ include "framedb.config" . | sha256sum | quote }} # a change restarts the agents
      {{- end }}
    spec:
      serviceAccountName: framedb
      priorityClassName: framedb-agent
      enableServiceLinks: false
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      terminationGracePeriodSeconds: 15
      {{- range $name, $value := pick .Values "imagePullSecrets" "nodeSelector" "tolerations" }}
      {{- if $value }}
      {{ $name }}: {{ toJson $value }}
      {{- end }}
      {{- end }}
      securityContext:
        runAsUser: 0
        runAsGroup: 0
        {{- with .Values.supplementalGroups }}
        supplementalGroups: {{ toJson . }}
        {{- end }}
        seccompProfile:
          type: RuntimeDefault
      containers:
      - name: agent
        image: {{ quote .Values.image }}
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
        - name: FRAMEDB_EXPECT
          value: {{ quote .Values.expect }}
        - name: FRAMEDB_SOCKET
          value: /var/lib/framedb/sockets/agent.sock
        - name: FRAMEDB_SOCKET_DIR
          value: /var/lib/framedb/sockets
        {{- range $name, $value := include "framedb.env" . | fromYaml }}
        - name: {{ quote $name }}
          value: {{ quote $value }}
        {{- end }}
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
        startupProbe:
          httpGet:
            path: /healthz
            port: http
            {{- if .Values.tlsSecret }}
            scheme: HTTPS
            {{- end }}
          periodSeconds: 1
          timeoutSeconds: 5
          failureThreshold: 600
        readinessProbe:
          httpGet:
            path: /readyz
            port: http
            {{- if .Values.tlsSecret }}
            scheme: HTTPS
            {{- end }}
          periodSeconds: 2
          timeoutSeconds: 5
          failureThreshold: 2
        livenessProbe:
          httpGet:
            path: /healthz
            port: http
            {{- if .Values.tlsSecret }}
            scheme: HTTPS
            {{- end }}
          periodSeconds: 10
          timeoutSeconds: 5
          failureThreshold: 6
        resources: {{ toJson .Values.resources }}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop: [ALL]
        volumeMounts:
        - name: data
          mountPath: /var/lib/framedb
        {{- if $hasOwnDisk }}
        - name: sockets
          mountPath: /var/lib/framedb/sockets
        {{- end }}
        {{- if .Values.config }}
        - name: config
          mountPath: /etc/framedb/config
          readOnly: true
        {{- end }}
        {{- range .Values.origins }}
        - name: origin-{{ .name }}
          mountPath: /origins/{{ .name }}
          readOnly: true
        {{- end }}
        {{- range .Values.volumeMounts }}
        - {{ toJson . }}
        {{- end }}
        {{- range $name, $secret := $secrets }}
        {{- if $secret }}
        - name: {{ $name }}
          mountPath: /etc/framedb/{{ $name }}
          readOnly: true
        {{- end }}
        {{- end }}
      volumes:
      - name: data
        hostPath:
          path: {{ quote $dataHostPath }}
          type: {{ ternary "Directory" "DirectoryOrCreate" $hasOwnDisk }} # an agent must not start without its disk
      {{- if $hasOwnDisk }}
      - name: sockets # Redis and applications mount this path of the node
        hostPath:
          path: /var/lib/framedb/sockets
          type: DirectoryOrCreate
      {{- end }}
      {{- if .Values.config }}
      - name: config
        configMap:
          name: framedb-config
      {{- end }}
      {{- range .Values.origins }}
      - {{ toJson (merge (dict "name" (printf "origin-%s" .name)) .) }}
      {{- end }}
      {{- range .Values.volumes }}
      - {{ toJson . }}
      {{- end }}
      {{- range $name, $secret := $secrets }}
      {{- if $secret }}
      - name: {{ $name }}
        secret:
          secretName: {{ quote $secret }}
          defaultMode: 0400
          {{- if eq $name "gossip" }}
          items:
          - key: keys
            path: keys
          {{- end }}
      {{- end }}
      {{- end }}
