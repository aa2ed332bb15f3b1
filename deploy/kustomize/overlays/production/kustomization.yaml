# Three nodes or more, and the REST API by TLS. The Secret framedb-tls is made by hand, before or after: docs/kubernetes.md.
#
# The API listens only on each node's own address, which kubectl port-forward does not reach. curl needs
# --cacert ca.crt --connect-to framedb-agent:5000:NODE:5000 https://framedb-agent:5000/
#
# To make the Secret without cert-manager:
#
#   key="-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
#   openssl req -x509 $key -days 3650 -subj /CN=framedb-ca -keyout ca.key -out ca.crt
#   openssl req $key -subj /CN=framedb-agent -keyout tls.key -out tls.csr
#   echo subjectAltName=DNS:framedb-agent,DNS:framedb,DNS:framedb.framedb.svc >ext
#   echo extendedKeyUsage=serverAuth,clientAuth >>ext
#   openssl x509 -req -in tls.csr -CA ca.crt -CAkey ca.key -CAcreateserial -days 365 -extfile ext -out tls.crt
#   kubectl -n framedb create secret generic framedb-tls --from-file=tls.crt --from-file=tls.key --from-file=ca.crt
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- ../../base
patches:
- path: agent.yaml
  target:
    kind: DaemonSet
    name: framedb-agent
# Listen only on the node's address. These are appended, because a variable can refer only to
# earlier ones, and merged variables come first.
- target:
    kind: DaemonSet
    name: framedb-agent
  patch: |-
    - op: add
      path: /spec/template/spec/containers/0/env/-
      value:
        name: FRAMEDB_LISTEN
        value: '[$(FRAMEDB_ADVERTISE)]:5000' # IPv6 needs the brackets, and IPv4 allows them
    - op: add
      path: /spec/template/spec/containers/0/env/-
      value:
        name: FRAMEDB_S3_LISTEN
        value: '[$(FRAMEDB_ADVERTISE)]:5003'
