{{- if and (include "framedb.enabled" .) (eq (.Values.priorityClassName | default "framedb-agent") "framedb-agent") }}
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: framedb-agent
  {{- include "framedb.metadata" . | nindent 2 }}
value: 1000000
description: The agent that manages a node's instances.
{{- end }}
