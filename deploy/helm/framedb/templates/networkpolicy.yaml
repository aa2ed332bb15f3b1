{{- if include "framedb.enabled" . }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: framedb-redis
  namespace: {{ quote .Release.Namespace }}
  {{- include "framedb.metadata" . | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      app: redis
      app.kubernetes.io/managed-by: framedb
  policyTypes: [Ingress]
  ingress:
  - ports:
    - port: 6379
      protocol: TCP
    - port: 26379
      protocol: TCP
    - port: 9121
      protocol: TCP
{{- end }}
