apiVersion: v1
kind: Service
metadata:
  name: framedb
  namespace: {{ .Release.Namespace }}
spec:
  selector:
    app: framedb-agent
  ports:
  - name: http
    port: 5000
    targetPort: http
  - name: s3
    port: 5003
    targetPort: s3
---
apiVersion: v1
kind: Service
metadata:
  name: framedb-agents
  namespace: {{ .Release.Namespace }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app: framedb-agent
  ports:
  - name: gossip
    port: 5002
    targetPort: gossip
