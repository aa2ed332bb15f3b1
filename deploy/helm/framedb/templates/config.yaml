{{- if and (include "framedb.enabled" .) .Values.config }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: framedb-config
  namespace: {{ quote .Release.Namespace }}
  {{- include "framedb.metadata" . | nindent 2 }}
data:
  agent.yaml: |
    {{- include "framedb.config" . | nindent 4 }}
{{- end }}
