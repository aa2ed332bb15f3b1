{{- if include "framedb.enabled" . }}
apiVersion: v1
kind: Service
metadata:
  name: framedb
  namespace: {{ quote .Release.Namespace }}
  {{- include "framedb.metadata" . | nindent 2 }}
spec:
  selector:
    app: framedb-agent
  ports:
  - name: http
    port: 5000
    targetPort: http
  - name: s3
    port: 5003
    targetPort: s3
---
apiVersion: v1
kind: Service
metadata:
  name: framedb-agents
  namespace: {{ quote .Release.Namespace }}
  {{- include "framedb.metadata" . | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app: framedb-agent
  ports:
  - name: gossip
    port: 5002
    targetPort: gossip
{{- end }}
