# The REST API and the S3 endpoint of any agent. To reach a particular agent, use the same ports of its node.
apiVersion: v1
kind: Service
metadata:
  name: framedb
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
# Where agents find each other, also before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: framedb-agents
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app: framedb-agent
  ports:
  - name: gossip
    port: 5002
    targetPort: gossip
