# Deletes FrameDB's files from the nodes, apart from buckets: components/delete-buckets adds those. Apply it after you
# have deleted the deployment, and delete it when all its pods run. docs/kubernetes.md
#
# It cleans no other data directory than /var/lib/framedb. The nodes keep their annotations against autoscalers,
# unless you remove the buckets before the agents. The secret and the password go with the deployment's namespace.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: framedb-removal
resources:
- removal.yaml
