# Limits the ports at which cluster members are reachable. Agents come from the nodes' addresses, which no selector names, and
# applications from anywhere. No policy applies to the agents, because they use the host network.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: framedb-redis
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
