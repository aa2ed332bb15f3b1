# One node, such as a laptop's. Apply the base before you add a node, or its agent starts a separate deployment.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- ../../base
patches:
- path: agent.yaml
  target:
    kind: DaemonSet
    name: framedb-agent
