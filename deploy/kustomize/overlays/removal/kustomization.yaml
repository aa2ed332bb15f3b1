# Deletes FrameDB's files from the nodes, apart from buckets: components/delete-buckets adds those. Apply it after you
# have deleted the deployment, and delete it when all its pods run. docs/kubernetes.md
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: framedb-removal
resources:
- removal.yaml
