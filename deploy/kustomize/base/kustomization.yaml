# The objects that every deployment needs.
#
# Without a registry, import the image on each node: ctr -n k8s.io images import bin/image/framedb.tar
# An image for another GOARCH than the build machine's has no MariaDB, so its buckets need --external.
#
# If only administrators may label nodes, remove patch from the ClusterRole framedb-nodes. The agents then cannot
# protect the nodes that have buckets from autoscalers.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- agent
- storage
