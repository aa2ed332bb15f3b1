{{/* The agents' variables that depend on the values. Those of .Values.env win. */}}
{{- define "framedb.env" }}
{{- $env := dict "GOMEMLIMIT" .Values.goMemoryLimit "FRAMEDB_S3_LISTEN" ":5003" }}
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
{{- if .Values.gossipSecret }}
{{- $_ := set $env "FRAMEDB_GOSSIP_KEY_FILE" "/etc/framedb/gossip/keys" }}
{{- end }}
{{- if .Values.tokensSecret }}
{{- $_ := set $env "FRAMEDB_API_TOKENS_FILE" "/etc/framedb/tokens/tokens" }}
{{- end }}
{{- if ne (.Values.minFree | default "20%") "20%" }}
{{- $_ := set $env "FRAMEDB_STORAGE_MIN_FREE" .Values.minFree }}
{{- $_ := set $env "FRAMEDB_INGEST_SPOOL_MIN_FREE" .Values.minFree }}
{{- end }}
{{- if .Values.config }}
{{- $_ := set $env "FRAMEDB_CONFIG" "/etc/framedb/config/agent.yaml" }}
{{- else if .Values.origins }}
{{- $_ := set $env "FRAMEDB_ORIGINS" (include "framedb.origins" . | fromJsonArray | join ",") }}
{{- end }}
{{- toYaml (mergeOverwrite $env .Values.env) }}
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
