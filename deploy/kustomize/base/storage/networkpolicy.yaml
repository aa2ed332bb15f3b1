# Closes the ports of PD, TiKV and TiDB that ask for no password. The agents need only the SQL port.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: framedb-tidb
  annotations: # the instances outlive the agents, and so must their protection
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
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
          kubernetes.io/metadata.name: tidb-admin
      podSelector:
        matchLabels:
          app.kubernetes.io/component: tidb-operator
