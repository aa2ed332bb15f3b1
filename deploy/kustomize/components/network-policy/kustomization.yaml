# Closes the ports of PD, TiKV and TiDB that ask for no password. The agents need only the SQL port.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
- networkpolicy.yaml
