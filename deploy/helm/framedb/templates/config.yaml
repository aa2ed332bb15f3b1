{{- if .Values.config }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: framedb-config
  namespace: {{ .Release.Namespace }}
data:
  agent.yaml: |
    {{- include "framedb.config" . | nindent 4 }}
{{- end }}
