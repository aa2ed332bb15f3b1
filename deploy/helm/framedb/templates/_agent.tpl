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

{{/* Refuses a size with which each agent would exit, or Kubernetes would refuse the DaemonSet. */}}
{{- define "framedb.checkSizes" }}
{{- $minFree := include "framedb.size" .Values.minFree }}
{{- if and (regexMatch "^[1-9][0-9]{0,6}$" $minFree) (lt (int64 $minFree) 1048576) }}
{{- fail (printf "minFree: %s bytes are less than 1MiB: give a percentage such as 20%%, or a size such as 10GiB" $minFree) }}
{{- end }}
{{- range $kind, $amounts := pick (.Values.resources | default dict) "requests" "limits" }}
{{- range $name, $amount := $amounts }}
{{- if hasSuffix "B" (toString $amount) }}
{{- fail (printf "resources.%s.%s: Kubernetes does not take %s: give a size without the B, such as 2Gi" $kind $name $amount) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{/* Refuses a mount without its volume. It may name one of the chart's own. */}}
{{- define "framedb.checkMounts" }}
{{- $names := list "data" "sockets" "config" "tls" "redis-tls" "tokens" }}
{{- range .Values.origins }}
{{- $names = append $names (printf "origin-%s" .name) }}
{{- end }}
{{- range .Values.volumes }}
{{- $names = append $names .name }}
{{- end }}
{{- range .Values.volumeMounts }}
{{- if not (has .name $names) }}
{{- fail (printf "volumeMounts: there is no volume %v: add it to volumes" .name) }}
{{- end }}
{{- end }}
{{- end }}
