# internal/test/testkit/camera on each node, as deploy/kustomize/overlays/example-app has an application. NODE's source is camera-NODE.
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: camera, namespace: framedb}
spec:
  selector: {matchLabels: {app: camera}}
  template:
    metadata: {labels: {app: camera}}
    spec:
      terminationGracePeriodSeconds: 5
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext: {runAsNonRoot: true, runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
      containers:
      - name: camera
        image: localhost/camera:e2e
        command: [/usr/bin/camera]
        env:
        - {name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: SOURCE, value: camera-$(NODE)}
        - {name: FRAMEDB_SOCKET, value: /var/lib/framedb/sockets/agent.sock}
        - {name: FRAMEDB_PASSWORD_FILE, value: /etc/framedb/password}
        securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
        volumeMounts:
        - {name: sockets, mountPath: /var/lib/framedb/sockets, readOnly: true}
        - {name: password, mountPath: /etc/framedb, readOnly: true}
      volumes:
      - {name: sockets, hostPath: {path: /var/lib/framedb/sockets, type: Directory}}
      - {name: password, secret: {secretName: framedb-password, defaultMode: 0440}}
