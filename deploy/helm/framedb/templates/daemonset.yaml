{{- if include "framedb.enabled" . }}
{{- include "framedb.checkSizes" . }}
{{- include "framedb.checkMounts" . }}
{{- $secrets := dict "tls" .Values.tlsSecret "tokens" .Values.tokensSecret "redis-tls" .Values.redisTLSSecret }}
{{- /* helm upgrade --reuse-values lacks the values that are newer than the installed chart. */}}
{{- $dataHostPath := .Values.dataHostPath | default "/var/lib/framedb" | clean }}
{{- $hasOwnDisk := ne $dataHostPath "/var/lib/framedb" }}
{{- $selector := dict "app" "framedb-agent" }}
{{- $restart := dict }}
{{- if .Values.config }}
{{- /* A change of this annotation restarts the agents. */}}
{{- $_ := set $restart "framedb/config" (include "framedb.config" . | sha256sum) }}
{{- end }}
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: framedb-agent
  namespace: {{ quote .Release.Namespace }}
  {{- include "framedb.metadataWith" (dict "root" . "labels" $selector) | nindent 2 }}
spec:
  selector:
    matchLabels:
      app: framedb-agent
  minReadySeconds: {{ .Values.minReadySeconds }}
  updateStrategy: {{ include "framedb.updateStrategy" . }}
  template:
    metadata:
      labels: {{ include "framedb.textMap" (list (include "framedb.podLabels" . | fromJson) .Values.podLabels $selector) }}
      {{- if or .Values.podAnnotations $restart }}
      annotations: {{ include "framedb.textMap" (list .Values.podAnnotations $restart) }}
      {{- end }}
    spec:
      serviceAccountName: framedb
      priorityClassName: {{ .Values.priorityClassName | default "framedb-agent" | quote }}
      enableServiceLinks: false
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      terminationGracePeriodSeconds: 15
      {{- with .Values.nodeSelector }}
      nodeSelector: {{ include "framedb.textMap" (list .) }}
      {{- end }}
      {{- range $name, $value := pick .Values "affinity" "imagePullSecrets" "tolerations" }}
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
        {{- include "framedb.envList" . | trim | nindent 8 }}
        {{- with .Values.envFrom }}
        envFrom: {{ toJson . }}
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
        resources: {{ include "framedb.resources" . }}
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
      {{- end }}
      {{- end }}
{{- end }}
