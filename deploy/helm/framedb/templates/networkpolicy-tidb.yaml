{{- if include "framedb.enabled" . }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: framedb-tidb
  namespace: {{ .Values.storageNamespace | quote }}
  {{- /* The instances outlive an uninstall, and so must their protection. */}}
  {{- include "framedb.keptMetadata" . | nindent 2 }}
spec:
  podSelector:
    matchExpressions:
    - {key: framedb/storage, operator: Exists}
  policyTypes: [Ingress]
  ingress:
  - ports:
    - port: 4000
      protocol: TCP
  - from:
    - podSelector:
        matchExpressions:
        - {key: framedb/storage, operator: Exists}
    - namespaceSelector:
        matchLabels:
          kubernetes.io/metadata.name: {{ .Values.tidbOperatorNamespace | default "tidb-admin" | quote }}
      podSelector:
        matchLabels:
          app.kubernetes.io/component: tidb-operator
{{- end }}
