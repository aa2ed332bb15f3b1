apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: framedb-agent
  namespace: framedb
spec:
  template:
    spec:
      containers:
      - name: agent
        env:
        - name: FRAMEDB_EXPECT
          value: "1"
        resources:
          requests:
            cpu: 20m
