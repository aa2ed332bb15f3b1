# redis-cli on each node: it has the socket directory, and nothing else.
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: application, namespace: default}
spec:
  selector: {matchLabels: {app: application}}
  template:
    metadata: {labels: {app: application}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - name: application
        image: localhost/redis:debian
        command: [sleep, "1000000"]
        volumeMounts: [{name: sockets, mountPath: /sockets}]
      volumes:
      - {name: sockets, hostPath: {path: /var/lib/framedb/sockets, type: DirectoryOrCreate}}
