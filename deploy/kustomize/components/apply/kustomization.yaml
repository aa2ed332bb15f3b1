# A Job runs `framedb apply` with the key framedb.yaml of the ConfigMap framedb-apply, which you create. The file may name
# the keys of the Secret framedb-apply as secrets/KEY. Before each kubectl apply, delete the previous Job: docs/kubernetes.md.
#
# With Flux, use a configMapGenerator instead of deleting the Job.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
- job.yaml
