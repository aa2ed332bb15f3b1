apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: framedb-agent
  namespace: framedb
  labels:
    app.kubernetes.io/name: framedb
spec:
  selector:
    matchLabels:
      app: framedb-agent
  podMetricsEndpoints:
  - port: http
    path: /metrics
---
# Members of clusters with enable_metrics.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: framedb-redis
  namespace: framedb
  labels:
    app.kubernetes.io/name: framedb
spec:
  selector:
    matchLabels:
      app: redis
      app.kubernetes.io/managed-by: framedb
  podTargetLabels: [release]
  podMetricsEndpoints:
  - port: metrics
