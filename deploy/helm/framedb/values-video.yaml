# The objects of deploy/kustomize/overlays/video: agents that decode cameras. They need the image of the Dockerfile's target "video".
# Each camera's ffmpeg counts towards the memory limit. Give this file after values-production.yaml.
resources:
  requests:
    cpu: "1"
    memory: 1Gi
  limits:
    memory: 4Gi
env:
  FRAMEDB_FFMPEG: /usr/bin/ffmpeg
