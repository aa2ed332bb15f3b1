# One node, such as a laptop's. Nodes that you add later join its deployment.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- ../../base
patches:
- path: agent.yaml
  target:
    kind: DaemonSet
    name: framedb-agent
