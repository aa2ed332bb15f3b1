{{- if and (include "framedb.enabled" .) .Values.podMonitor }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: framedb-agent
  namespace: {{ quote .Release.Namespace }}
  {{- include "framedb.metadata" . | nindent 2 }}
spec:
  selector:
    matchLabels:
      app: framedb-agent
  podMetricsEndpoints:
  - port: http
    path: /metrics
    {{- with .Values.tlsSecret }}
    scheme: https
    tlsConfig:
      serverName: framedb-agent
      ca:
        secret:
          name: {{ quote . }}
          key: ca.crt
    {{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: framedb-redis
  namespace: {{ quote .Release.Namespace }}
  {{- include "framedb.metadata" . | nindent 2 }}
spec:
  selector:
    matchLabels:
      app: redis
      app.kubernetes.io/managed-by: framedb
  podTargetLabels: [release]
  podMetricsEndpoints:
  - port: metrics
{{- end }}
