{{/* The DaemonSet's update strategy, as JSON. */}}
{{- define "framedb.updateStrategy" }}
{{- $given := .Values.updateStrategy | default dict }}
{{- if eq ($given.type | default "RollingUpdate") "OnDelete" }}
{{- toJson (dict "type" "OnDelete") }}
{{- else }}
{{- $rolling := mergeOverwrite (dict "maxUnavailable" 1) ($given.rollingUpdate | default dict) }}
{{- if not (has (toString ($rolling.maxSurge | default 0)) (list "0" "0%")) }}
{{- fail "updateStrategy.rollingUpdate.maxSurge: two agents cannot share the ports and the data of a node: leave it out" }}
{{- end }}
{{- toJson (dict "type" "RollingUpdate" "rollingUpdate" $rolling) }}
{{- end }}
{{- end }}

{{/* The agent's resources, as JSON. Kubernetes would refuse values that set only a memory limit below the default request. */}}
{{- define "framedb.resources" }}
{{- $resources := deepCopy (.Values.resources | default dict) }}
{{- $limit := get ($resources.limits | default dict) "memory" }}
{{- $limitBytes := include "framedb.goSize" $limit | int64 }}
{{- $requestBytes := include "framedb.goSize" (get ($resources.requests | default dict) "memory") | int64 }}
{{- if and $limitBytes (gt $requestBytes $limitBytes) }}
{{- $_ := set $resources.requests "memory" $limit }}
{{- end }}
{{- toJson $resources }}
{{- end }}
