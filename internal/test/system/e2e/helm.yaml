# CLUSTER as the Helm chart of the first system has it: other passwords between members than ours, other scripts, no Secret.
apiVersion: v1
kind: ConfigMap
metadata: {name: CLUSTER-redis-scripts, namespace: framedb, labels: {app: redis, release: CLUSTER, heritage: Helm}}
data:
  redis.sh: |
    case $(hostname) in *-0) of= ;; *) of="--replicaof CLUSTER-redis-node-0.$DOMAIN 6379" ;; esac
    exec redis-server --requirepass "$PASSWORD" --masterauth "$PASSWORD" --save "" --dir /data --protected-mode no \
      --replica-announce-ip "$(hostname).$DOMAIN" --replica-announce-port 6379 $of
  sentinel.sh: |
    cat >/data/sentinel.conf <<EOF
    port 26379
    dir /data
    requirepass $PASSWORD
    protected-mode no
    sentinel resolve-hostnames yes
    sentinel announce-hostnames yes
    sentinel announce-ip $(hostname).$DOMAIN
    sentinel announce-port 26379
    sentinel monitor mymaster CLUSTER-redis-node-0.$DOMAIN 6379 QUORUM
    sentinel auth-pass mymaster $PASSWORD
    sentinel down-after-milliseconds mymaster 60000
    sentinel failover-timeout mymaster 18000
    EOF
    until redis-sentinel /data/sentinel.conf; do sleep 1; done # until names are known
---
apiVersion: v1
kind: Service
metadata: {name: CLUSTER-redis-headless, namespace: framedb, labels: {app: redis, release: CLUSTER, heritage: Helm}}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: redis, release: CLUSTER}
  ports: [{name: redis, port: 6379, targetPort: redis}, {name: redis-sentinel, port: 26379, targetPort: sentinel}]
---
apiVersion: v1
kind: Service
metadata: {name: CLUSTER-redis, namespace: framedb, labels: {app: redis, release: CLUSTER, heritage: Helm}}
spec:
  selector: {app: redis, release: CLUSTER}
  ports: [{name: redis, port: 6379, targetPort: redis}, {name: redis-sentinel, port: 26379, targetPort: sentinel}]
---
apiVersion: v1
kind: Service
metadata: {name: CLUSTER-redis-metrics, namespace: framedb, labels: {app: metrics, release: CLUSTER, heritage: Helm}}
spec:
  selector: {app: redis, release: CLUSTER}
  ports: [{name: metrics, port: 9121, targetPort: metrics}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: CLUSTER-redis-node, namespace: framedb, labels: {app: redis, release: CLUSTER, heritage: Helm}}
spec:
  replicas: REPLICAS
  serviceName: CLUSTER-redis-headless
  selector: {matchLabels: {app: redis, release: CLUSTER, role: node}}
  updateStrategy: {type: RollingUpdate}
  template:
    metadata: {labels: {app: redis, release: CLUSTER, role: node, chart: redis-12.0.0}}
    spec:
      nodeSelector: {framedb: node-1}
      terminationGracePeriodSeconds: 5
      containers:
      - name: redis
        image: localhost/redis:debian
        command: [sh, /scripts/redis.sh]
        env: &env
        - {name: DOMAIN, value: CLUSTER-redis-headless.framedb.svc.cluster.local}
        - {name: PASSWORD, valueFrom: {secretKeyRef: {name: framedb-password, key: password}}}
        ports: [{name: redis, containerPort: 6379}]
        readinessProbe: {exec: {command: [sh, -c, 'redis-cli -a "$PASSWORD" ping | grep PONG']}, periodSeconds: 2}
        volumeMounts: &mounts
        - {name: redis-data, mountPath: /data}
        - {name: scripts, mountPath: /scripts}
      - name: sentinel
        image: localhost/redis:debian
        command: [sh, /scripts/sentinel.sh]
        env: *env
        ports: [{name: sentinel, containerPort: 26379}]
        readinessProbe: {exec: {command: [sh, -c, 'redis-cli -p 26379 -a "$PASSWORD" sentinel get-master-addr-by-name mymaster | grep redis']}, periodSeconds: 2}
        volumeMounts: *mounts
      - name: metrics
        image: localhost/pause:1
        ports: [{name: metrics, containerPort: 9121}]
      volumes:
      - {name: redis-data, emptyDir: {}}
      - {name: scripts, configMap: {name: CLUSTER-redis-scripts}}
