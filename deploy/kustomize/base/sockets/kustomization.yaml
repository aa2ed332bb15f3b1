# A claim for the nodes' socket directory. The examples use it, and the base does not.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- sockets.yaml
