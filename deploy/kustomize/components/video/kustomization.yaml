# Agents that decode cameras. They need the image of the Dockerfile's target "video", and memory for ffmpeg.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
- patch: |-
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
            - name: FRAMEDB_FFMPEG
              value: /usr/bin/ffmpeg
            resources:
              requests:
                cpu: "1"
                memory: 1Gi
              limits:
                memory: 4Gi
