{{/* The agents' variables, each once. Yours with valueFrom come first, because $(NAME) can refer only to an earlier one. */}}
{{- define "framedb.envList" }}
{{- $env := include "framedb.env" . | fromJson }}
{{- $names := list }}
{{- range $name, $variable := $env }}
{{- if $variable.valueFrom }}
{{- $names = append $names $name }}
{{- end }}
{{- end }}
{{- range include "framedb.baseEnv" . | fromYamlArray }}
{{- $names = append $names .name }}
{{- $_ := set $env .name (get $env .name | default .) }}
{{- end }}
{{- range keys $env | sortAlpha | concat $names | uniq }}
- {{ toJson (set (get $env .) "name" .) }}
{{- end }}
{{- end }}

{{/* The variables that every agent has. */}}
{{- define "framedb.baseEnv" }}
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
{{- end }}

{{/* The variables that depend on the values, as JSON: each name with its value or valueFrom. Those of .Values.env win. */}}
{{- define "framedb.env" }}
{{- $env := dict "GOMEMLIMIT" (include "framedb.goSize" .Values.goMemoryLimit) "FRAMEDB_S3_LISTEN" ":5003" }}
{{- if ne .Values.storageNamespace "framedb-storage" }}
{{- $_ := set $env "FRAMEDB_STORAGE_NAMESPACE" .Values.storageNamespace }}
{{- end }}
{{- if .Values.listenOnNodeAddress }}
{{- $_ := set $env "FRAMEDB_LISTEN" "[$(FRAMEDB_ADVERTISE)]:5000" }}
{{- $_ := set $env "FRAMEDB_S3_LISTEN" "[$(FRAMEDB_ADVERTISE)]:5003" }}
{{- end }}
{{- if .Values.tlsSecret }}
{{- $_ := set $env "FRAMEDB_TLS_CERT_FILE" "/etc/framedb/tls/tls.crt" }}
{{- $_ := set $env "FRAMEDB_TLS_KEY_FILE" "/etc/framedb/tls/tls.key" }}
{{- $_ := set $env "FRAMEDB_TLS_CA_FILE" "/etc/framedb/tls/ca.crt" }}
{{- $_ := set $env "FRAMEDB_CACERT" "/etc/framedb/tls/ca.crt" }}
{{- end }}
{{- if .Values.redisTLSSecret }}
{{- $_ := set $env "FRAMEDB_REDIS_TLS_CERT_FILE" "/etc/framedb/redis-tls/tls.crt" }}
{{- $_ := set $env "FRAMEDB_REDIS_TLS_KEY_FILE" "/etc/framedb/redis-tls/tls.key" }}
{{- end }}
{{- if .Values.tokensSecret }}
{{- $_ := set $env "FRAMEDB_API_TOKENS_FILE" "/etc/framedb/tokens/tokens" }}
{{- end }}
{{- $minFree := include "framedb.size" .Values.minFree | default "20%" }}
{{- if ne $minFree "20%" }}
{{- $_ := set $env "FRAMEDB_STORAGE_MIN_FREE" $minFree }}
{{- $_ := set $env "FRAMEDB_INGEST_SPOOL_MIN_FREE" $minFree }}
{{- end }}
{{- if .Values.config }}
{{- $_ := set $env "FRAMEDB_CONFIG" "/etc/framedb/config/agent.yaml" }}
{{- else if .Values.origins }}
{{- $_ := set $env "FRAMEDB_ORIGINS" (include "framedb.origins" . | fromJsonArray | join ",") }}
{{- end }}
{{- range $name, $value := $env }}
{{- $_ := set $env $name (dict "value" $value) }}
{{- end }}
{{- range $name, $value := .Values.env }}
{{- if kindIs "map" $value }}
{{- $_ := set $env $name $value }}
{{- else if not (kindIs "invalid" $value) }}
{{- $_ := set $env $name (dict "value" (include "framedb.text" $value)) }}
{{- end }}
{{- end }}
{{- toJson $env }}
{{- end }}

{{/* A size as text. Helm would write a large number with an exponent. */}}
{{- define "framedb.size" }}
{{- if kindIs "string" . }}{{ . }}{{ else if not (kindIs "invalid" .) }}{{ int64 . }}{{ end }}
{{- end }}

{{/* A size for Go's runtime, which takes only whole numbers and units such as MiB, and else ends the agent. */}}
{{- define "framedb.goSize" }}
{{- $size := include "framedb.size" . }}
{{- $number := regexFind "^[0-9.]+" $size }}
{{- if or (not $number) (regexMatch "^[0-9]+(B|[KMGT]iB)?$" $size) }}
{{- $size }}
{{- else }}
{{- $units := dict "" 1 "k" 1e3 "K" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 }}
{{- $size | trimPrefix $number | trimSuffix "B" | trim | get $units | mulf $number | int64 }}
{{- end }}
{{- end }}

{{/* The directories at which .Values.origins are mounted, as a JSON array. */}}
{{- define "framedb.origins" }}
{{- $paths := list }}
{{- range .Values.origins }}
{{- $paths = append $paths (printf "/origins/%s" .name) }}
{{- end }}
{{- toJson $paths }}
{{- end }}

{{/* The configuration file. It is JSON, because toYaml writes large numbers with an exponent. */}}
{{- define "framedb.config" }}
{{- $config := deepCopy .Values.config }}
{{- if .Values.origins }}
{{- $_ := set $config "origins" (concat (include "framedb.origins" . | fromJsonArray) ($config.origins | default list)) }}
{{- end }}
{{- toPrettyJson $config }}
{{- end }}
