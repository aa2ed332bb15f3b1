apiVersion: v1
kind: Namespace
metadata:
  name: framedb
  labels:
    # The agents use the host network and, like Redis, mount host directories.
    pod-security.kubernetes.io/enforce: privileged
