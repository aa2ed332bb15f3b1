{{- if include "framedb.enabled" . }}
{{- range .Values.extraObjects }}
---
{{- if kindIs "string" . }}
{{ tpl . $ }}
{{- else }}
{{- $object := deepCopy . }}
{{- $shared := include "framedb.metadataWith" (dict "root" $ "labels" .metadata.labels "annotations" .metadata.annotations) | fromYaml }}
{{- range $field, $value := $shared }}
{{- $_ := set $object.metadata $field $value }}
{{- end }}
{{ toJson $object }}
{{- end }}
{{- end }}
{{- end }}
