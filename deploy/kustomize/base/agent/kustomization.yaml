# An agent on each node, and what it needs.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: framedb
labels:
- pairs: {app.kubernetes.io/name: framedb}
  includeTemplates: true
resources:
- namespace.yaml
- rbac.yaml
- services.yaml
- networkpolicy.yaml
- priority.yaml
- daemonset.yaml
